// Package plan chooses a cluster's next step from its observed state. It does no I/O and keeps no state,
// so the operator may be killed between any two steps.
package plan

import (
	"fmt"
	"slices"
)

// Node is all that is known about one ordinal of the StatefulSet. Its id in the cluster is the ordinal plus 1.
type Node struct {
	Pod      bool // the pod exists
	Stopping bool // the pod is being deleted
	Ready    bool
	Settled  bool // it has been ready for the restart delay
	Outdated bool // it was made from an earlier spec

	Claim     bool // the claim exists
	ClaimGoes bool // the claim is being deleted
	Leaving   bool // the operator has marked the claim: the node's removal has begun
	Replace   bool // a person has marked the claim as lost

	Member bool // the metadata's leader lists the node
	Up     bool
	Leader bool
}

// State is one observation.
type State struct {
	Desired  int    // replicas in the spec
	Replicas int    // replicas of the StatefulSet
	Current  bool   // the StatefulSet's controller has seen the newest template
	Nodes    []Node // by ordinal; at least Replicas of them
	Offline  bool   // a partition has no leader
	Upgrade  bool   // the spec asks for a new data format, and the cluster lacks it
}

// Action is the kind of a step. It is also the reason of the condition Progressing.
type Action string

// The actions. Those that ask chronikd may be refused, and are then tried again.
const (
	Done        Action = "Done"
	Wait        Action = "Wait"
	Scale       Action = "Scale"       // give the StatefulSet N replicas
	MarkLeaving Action = "MarkLeaving" // mark claim N
	Shrink      Action = "Shrink"      // ask the cluster to keep N nodes
	DeleteClaim Action = "DeleteClaim"
	DeletePod   Action = "DeletePod" // without asking, since it is down
	Restart     Action = "Restart"   // delete pod N if its node says that it may stop
	Upgrade     Action = "Upgrade"
)

// Step is at most one change.
type Step struct {
	Action  Action
	N       int
	Message string
}

// Next returns the step of the first rule that applies.
func Next(s State) Step {
	if !s.Current {
		return Step{Action: Wait, Message: "waiting for the StatefulSet's controller"}
	}
	for _, rule := range []func(State) *Step{replaceDownPod, replaceVolume, keepMembers, finishRemoval, scale, restart, waitForAll} {
		if next := rule(s); next != nil {
			return *next
		}
	}
	if s.Upgrade {
		return Step{Action: Upgrade, Message: "upgrading the data format"}
	}
	return Step{Action: Done}
}

// A pod that is down may need the new spec to start, so it waits for nothing.
func replaceDownPod(s State) *Step {
	for i, n := range s.Nodes[:s.Replicas] {
		if n.Pod && !n.Stopping && n.down() && (n.Outdated || n.ClaimGoes) {
			return step(DeletePod, i, "replacing pod %d, which is down")
		}
	}
	return nil
}

func replaceVolume(s State) *Step {
	for i, n := range s.Nodes[:s.Replicas] {
		if !n.Replace || n.ClaimGoes || !n.down() {
			continue
		}
		if !s.hasLeader() || s.Offline {
			return step(Wait, i, "the claim of pod %d is kept, since the metadata or a partition has no leader without it")
		}
		return step(DeleteClaim, i, "deleting the lost claim of pod %d")
	}
	return nil
}

// A member needs its pod, also after somebody has scaled the StatefulSet by hand.
func keepMembers(s State) *Step {
	for i := len(s.Nodes) - 1; i >= s.Replicas; i-- {
		if s.Nodes[i].Member {
			return step(Scale, i+1, "scaling to %d pods, since their nodes are members")
		}
	}
	return nil
}

// If the spec wants the node back, the step Shrink cancels its removal. Once that is too late, the node can only join again with an empty volume.
func finishRemoval(s State) *Step {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Leaving })
	if i < 0 {
		return nil
	}
	switch n := s.Nodes[i]; {
	case !s.hasLeader():
		return step(Wait, i, "the removal of pod %d waits for a leader of the metadata")
	case slices.ContainsFunc(s.Nodes[i:], func(n Node) bool { return n.Member }):
		return step(Shrink, i, "moving partitions away from pod %d")
	case s.Replicas > i:
		return step(Scale, i, "scaling to %d pods")
	case n.Pod || n.ClaimGoes:
		return step(Wait, i, "waiting for pod %d and its claim to go")
	}
	return step(DeleteClaim, i, "deleting the claim of the removed pod %d")
}

func scale(s State) *Step {
	last := s.Replicas - 1
	switch {
	case s.Desired == s.Replicas:
		return nil
	case s.Desired > s.Replicas:
		return step(Scale, s.Desired, "scaling to %d pods")
	case s.hasLeader() && !s.Nodes[last].Claim && !s.Nodes[last].Member: // a quota may have refused its claim
		return step(Scale, last, "scaling to %d pods")
	}
	if i := slices.IndexFunc(s.Nodes[:s.Desired], Node.out); i >= 0 {
		return step(Wait, i, "scaling down waits for pod %d")
	}
	return step(MarkLeaving, last, "beginning to remove pod %d")
}

func restart(s State) *Step {
	nodes, next := s.Nodes[:s.Replicas], -1
	for i, n := range nodes {
		if n.Outdated && !n.Stopping && (next < 0 || n.turn() <= nodes[next].turn()) {
			next = i
		}
	}
	if next < 0 {
		return nil
	}
	for i, n := range nodes {
		if i != next && (n.out() || !n.Settled) {
			return step(Wait, i, "the next restart waits for pod %d")
		}
	}
	return step(Restart, next, "restarting pod %d")
}

func waitForAll(s State) *Step {
	if i := slices.IndexFunc(s.Nodes[:s.Replicas], Node.out); i >= 0 {
		return step(Wait, i, "waiting for pod %d")
	}
	return nil
}

func step(action Action, n int, format string) *Step {
	return &Step{action, n, fmt.Sprintf(format, n)}
}

func (s State) hasLeader() bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Leader })
}

// Kubernetes and the cluster each notice a failure late. A node is down if both say so, and out if either does.
func (n Node) down() bool { return !n.Ready && !n.Up }
func (n Node) out() bool  { return !n.Ready || !n.Up || n.Stopping }

// turn orders restarts. The metadata's leader is last, so that it changes once.
func (n Node) turn() int {
	switch {
	case n.out():
		return 0
	case n.Leader:
		return 2
	}
	return 1
}

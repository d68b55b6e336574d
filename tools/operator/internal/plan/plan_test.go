package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// nodes reads one word for each ordinal. Its letters name the differences from a healthy node.
func nodes(words string) (all []Node) {
	for word := range strings.FieldsSeq(words) {
		has := func(letters string) bool { return strings.ContainsAny(word, letters) }
		all = append(all, Node{
			Leader: has("L"), Outdated: has("o"), Stopping: has("s"), Leaving: has("m"), Replace: has("r"), ClaimGoes: has("g"),
			Pod: !has("x"), Claim: !has("c"), Member: !has("n"),
			Up:      !has("xdnq"), // d: down. q: only the cluster has noticed it
			Ready:   !has("xdu"),  // u: up, and not ready
			Settled: !has("xduy"), // y: young
		})
	}
	return all
}

func TestRules(t *testing.T) {
	for _, c := range []struct {
		name              string
		desired, replicas int
		nodes, want       string
	}{
		{"nothing to do", 3, 3, "L . .", "Done 0"},
		{"the leader restarts last", 3, 3, "o o Lo", "Restart 1"},
		{"then the leader", 3, 3, ". . Lo", "Restart 2"},
		{"a stopping pod blocks", 3, 3, "Lo o os", "Wait 2"},
		{"a missing pod blocks", 3, 3, "Lo o x", "Wait 2"},
		{"a young pod blocks", 3, 3, "Lo o y", "Wait 2"},
		{"a ready pod that the cluster misses blocks", 3, 3, "Lo o q", "Wait 2"},
		{"a bad image stops after one pod", 3, 3, "Lo o d", "Wait 2"},
		{"a down and outdated pod goes first", 3, 3, "do Lo o", "DeletePod 0"},
		{"also without a majority", 3, 3, "dn dno dno", "DeletePod 1"},
		{"a pod that catches up is asked", 3, 3, "uo Lo o", "Restart 0"},
		{"ready pods stay while the operator cannot reach them", 3, 3, "no no no", "Wait 0"},
		{"up at once", 5, 3, "L . .", "Scale 5"},
		{"down begins with the last", 3, 5, "L . . . .", "MarkLeaving 4"},
		{"down waits for those that stay", 3, 5, "L d . . .", "Wait 1"},
		{"down does not wait for those that go", 3, 5, "L . . d d", "MarkLeaving 4"},
		{"a pod that never had a claim", 3, 4, "L . . xcn", "Scale 3"},
		{"partitions move first", 3, 4, "L . . m", "Shrink 3"},
		{"then the pod goes", 3, 4, "L . . mn", "Scale 3"},
		{"the claim waits for the pod", 3, 3, "L . . mns", "Wait 3"},
		{"the claim goes last", 3, 3, "L . . mnx", "DeleteClaim 3"},
		{"but not without a leader's word", 3, 3, "n n n mnx", "Wait 3"},
		{"a claim without the mark stays", 3, 3, "L . . nx", "Done 0"},
		{"a removal ends before the node comes back", 4, 3, "L . . mnxg", "Wait 3"},
		{"a member gets its pod back", 3, 3, "L . . mx", "Scale 4"},
		{"a lost claim stays", 3, 3, "L d .", "Wait 1"},
		{"until a person marks it", 3, 3, "L dr .", "DeleteClaim 1"},
		{"then its pod goes", 3, 3, "L drg .", "DeletePod 1"},
		{"a running node keeps its claim", 3, 3, "L r .", "Done 0"},
		{"so does one that the majority needs", 3, 3, "n dnr dn", "Wait 1"},
	} {
		next := Next(State{Desired: c.desired, Replicas: c.replicas, Current: true, Nodes: nodes(c.nodes)})
		if got := fmt.Sprint(next.Action, " ", next.N); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestConditionsOfTheWholeCluster(t *testing.T) {
	for _, c := range []struct {
		State
		want Action
	}{
		{State{Nodes: nodes("Lo o do")}, Wait},
		{State{Current: true, Offline: true, Nodes: nodes("L dr .")}, Wait},
		{State{Current: true, Upgrade: true, Nodes: nodes("Lo . .")}, Restart},
		{State{Current: true, Upgrade: true, Nodes: nodes("L d .")}, Wait},
		{State{Current: true, Upgrade: true, Nodes: nodes("L . .")}, Upgrade},
	} {
		c.Desired, c.Replicas = 3, 3
		if got := Next(c.State); got.Action != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// world simulates Kubernetes and the cluster, which follow a step at their own pace.
type world struct {
	State
	removing, removed [7]bool // a removed node never joins again with its volume
}

func (w *world) advance(i int) {
	switch n := &w.Nodes[i]; {
	case n.Stopping:
		n.Pod, n.Stopping, n.Ready, n.Settled, n.Up, n.Outdated = false, false, false, false, false, false
	case n.ClaimGoes && !n.Pod:
		n.Claim, n.ClaimGoes, n.Leaving, w.removed[i] = false, false, false, false
	case w.removing[i]:
		n.Member, n.Up, n.Ready, w.removing[i], w.removed[i] = false, false, false, false, true
	case i >= w.Replicas:
		n.Stopping = n.Pod
	case !n.Pod:
		n.Pod, n.Claim = true, true
	case !w.removed[i]:
		n.Member, n.Up, n.Ready, n.Settled = true, true, n.Up, n.Ready
	}
}

// take says whether the step was safe.
func (w *world) take(s Step) bool {
	switch s.Action {
	case Scale:
		w.Replicas = s.N
		return !slices.ContainsFunc(w.Nodes[s.N:], func(n Node) bool { return n.Member })
	case MarkLeaving:
		w.Nodes[s.N].Leaving = w.Nodes[s.N].Claim
	case Shrink:
		w.removing[s.N] = true
	case DeleteClaim:
		w.Nodes[s.N].ClaimGoes = true
		return !w.Nodes[s.N].Member
	case DeletePod, Restart:
		w.Nodes[s.N].Stopping = true
		out := slices.DeleteFunc(slices.Clone(w.Nodes), func(n Node) bool { return !n.Member || n.Up && !n.Stopping })
		return !w.Nodes[s.N].Up || len(out) == 1
	}
	return true
}

// The spec changes and nodes crash at any moment. Each step is safe, and the cluster reaches the last spec.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := world{State: State{Desired: 3, Replicas: 3, Current: true, Nodes: nodes("L . . xcn xcn xcn xcn")}}
		for turn := 0; turn < 300 || Next(w.State).Action != Done; turn++ {
			switch event, i := random.IntN(60), random.IntN(len(w.Nodes)); {
			case turn >= 300 || event > 2:
				w.advance(i)
			case event == 0:
				w.Desired = 3 + random.IntN(5)
			case event == 1:
				w.Nodes[i].Up, w.Nodes[i].Ready = false, false
			default:
				for i, n := range w.Nodes {
					w.Nodes[i].Outdated = n.Pod
				}
			}
			if next := Next(w.State); !w.take(next) || turn > 3000 {
				t.Fatalf("seed %d, turn %d: %v in %+v", seed, turn, next, w)
			}
		}
		for i, n := range w.Nodes {
			if wanted := i < w.Desired; n.Member != wanted || n.Claim != wanted || n.Outdated {
				t.Fatalf("seed %d ends with %+v", seed, w)
			}
		}
	}
}

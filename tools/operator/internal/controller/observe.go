package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"chronik.example/operator/internal/broker"
	"chronik.example/operator/internal/objects"
	"chronik.example/operator/internal/plan"
)

// node has the observations of one ordinal. Each pointer may be nil.
type node struct {
	pod     *corev1.Pod
	claim   *corev1.PersistentVolumeClaim
	http    broker.Node
	view    *broker.Status // its own
	silence error          // why there is no view
	member  *broker.Member // in the leader's view
}

func (p *pass) observe(ctx context.Context) error {
	set := &appsv1.StatefulSet{}
	if found, err := p.find(ctx, p.Namespace, p.Name, set); err != nil {
		return err
	} else if found && !p.owns(set) {
		return fmt.Errorf("StatefulSet %s: %w", p.Name, errForeign)
	} else if found {
		p.set, p.Kept = set, objects.KeptAnonymous(set)
	}
	var pods corev1.PodList
	var claims corev1.PersistentVolumeClaimList
	own := []client.ListOption{client.InNamespace(p.Namespace), client.MatchingLabels{"app": p.Name}}
	if err := errors.Join(p.List(ctx, &pods, own...), p.List(ctx, &claims, own...)); err != nil {
		return err
	}
	p.nodes = make([]node, nodesMax)
	if p.Single != nil {
		p.nodes = p.nodes[:1]
	}
	for i := range p.nodes {
		p.nodes[i] = node{pod: named(pods.Items, p.PodName(i)), claim: named(claims.Items, p.ClaimName(i))}
	}
	p.askNodes(ctx)
	p.findLeader()
	return nil
}

func named[T any](items []T, name string) *T {
	for i := range items {
		if any(&items[i]).(client.Object).GetName() == name {
			return &items[i]
		}
	}
	return nil
}

func (p *pass) askNodes(ctx context.Context) {
	var asking sync.WaitGroup
	secrets := p.secrets(p.Namespace)
	for i := range p.nodes {
		n := &p.nodes[i]
		if n.pod == nil || n.pod.Status.PodIP == "" {
			continue
		}
		if n.http, n.silence = httpPort(ctx, n.pod, secrets); n.silence == nil {
			asking.Go(func() { n.view, n.silence = n.http.Status(ctx) })
		}
	}
	asking.Wait()
}

func httpPort(ctx context.Context, pod *corev1.Pod, from secrets) (port broker.Node, err error) {
	var access objects.Access
	if err := json.Unmarshal([]byte(pod.Annotations[objects.AccessAnnotation]), &access); err != nil {
		return port, fmt.Errorf("annotation %s: %w", objects.AccessAnnotation, err)
	}
	port.Address = net.JoinHostPort(pod.Status.PodIP, fmt.Sprint(access.Port))
	if port.Key, err = from.value(ctx, access.Key); err == nil {
		port.Trust, err = from.trust(ctx, access.TLSSecret)
	}
	return port, err
}

// findLeader takes the members from the metadata's leader alone, since other nodes may lag.
func (p *pass) findLeader() {
	var leaders []*node
	for i := range p.nodes {
		switch n := &p.nodes[i]; {
		case n.view == nil:
		case p.Status.ClusterID != "" && n.view.ClusterID != p.Status.ClusterID, p.Single == nil && n.view.NodeID != i+1:
			n.view, n.silence = nil, fmt.Errorf("node %d of the cluster %s answers in its place", n.view.NodeID, n.view.ClusterID)
		case n.view.IsLeader:
			leaders = append(leaders, n)
		}
	}
	if len(leaders) != 1 {
		return
	}
	p.leader = leaders[0]
	p.Status.ClusterID = p.leader.view.ClusterID
	for _, member := range p.leader.view.Members {
		if p.Single != nil {
			p.nodes[0].member = &member
		} else if member.ID >= 1 && member.ID <= len(p.nodes) {
			p.nodes[member.ID-1].member = &member
		}
	}
}

// claimCount is the number of pods that gives each claim its pod.
func (p *pass) claimCount() (count int) {
	for i, n := range p.nodes {
		if n.claim != nil {
			count = i + 1
		}
	}
	return count
}

// readyFor says whether the pod has been ready for this time.
func (n *node) readyFor(least time.Duration) bool {
	if n.pod == nil || n.pod.DeletionTimestamp != nil {
		return false
	}
	for _, c := range n.pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue && (least == 0 || time.Since(c.LastTransitionTime.Time) >= least)
		}
	}
	return false
}

func (p *pass) state() plan.State {
	s := plan.State{Desired: int(p.Spec.Replicas), Replicas: int(*p.set.Spec.Replicas), Current: p.set.Status.ObservedGeneration == p.set.Generation}
	if p.leader != nil {
		s.Offline = p.leader.view.Leaderless > 0
		s.Upgrade = p.leader.view.UpgradeDue && p.Spec.FinalizeUpgrade == p.Spec.Image
	}
	revision, delay := p.Revision(), time.Duration(p.set.Spec.MinReadySeconds)*time.Second
	for i := range p.nodes {
		n := &p.nodes[i]
		facts := plan.Node{Ready: n.readyFor(0), Settled: n.readyFor(delay), Leader: n == p.leader}
		if n.pod != nil {
			facts.Pod, facts.Stopping = true, n.pod.DeletionTimestamp != nil
			facts.Outdated = n.pod.Annotations[objects.RevisionAnnotation] != revision
		}
		if n.claim != nil {
			facts.Claim, facts.ClaimGoes = true, n.claim.DeletionTimestamp != nil
			facts.Leaving = i >= nodesMin && n.claim.Annotations[leavingAnnotation] == "true"
			facts.Replace = n.claim.Annotations[replaceAnnotation] == "true"
		}
		if n.member != nil {
			facts.Member, facts.Up = true, n.member.Up
		}
		s.Nodes = append(s.Nodes, facts)
	}
	return s
}

package controller

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/plan"
)

// report fills in the cluster's status.
func (p *pass) report(step plan.Step) {
	s := p.Status
	*s = api.ClusterStatus{Status: s.Status, ClusterID: s.ClusterID, DesiredNodes: p.Spec.Replicas, Selector: "app=" + p.Name}
	s.ObservedGeneration = p.Resource.GetGeneration()
	for _, l := range p.Listeners() {
		s.Listeners = append(s.Listeners, api.ListenerStatus{Name: l.Name, BootstrapServers: p.Bootstrap(l)})
	}
	s.VolumeSize = p.volumeSize()
	troubles := strings.Join(append(p.reportNodes(), p.reportPartitions()...), "; ")
	progressing := step.Action != plan.Done && step.Action != actionPaused
	message := step.Message
	switch {
	case p.failures != nil:
		s.Phase, message = "Error", p.failures.Error()
	case p.Spec.Paused:
		s.Phase = "Paused"
	case s.ClusterID == "":
		s.Phase = "Pending"
	case troubles != "":
		s.Phase, message = "Degraded", troubles
	case progressing:
		s.Phase = "Updating"
	default:
		s.Phase = "Running"
	}
	setCondition(&s.Status, "Ready", s.Phase == "Running", s.Phase, message)
	setCondition(&s.Status, "Degraded", troubles != "", s.Phase, troubles)
	setCondition(&s.Status, "Progressing", progressing, string(step.Action), step.Message)
	setIgnored(&s.Status, p.ignored())
}

// volumeSize is nil without claims. A claim's capacity may lag behind its request, or be rounded up.
func (p *pass) volumeSize() (least *resource.Quantity) {
	for _, n := range p.nodes {
		if n.claim == nil {
			continue
		}
		for _, sizes := range []corev1.ResourceList{n.claim.Spec.Resources.Requests, n.claim.Status.Capacity} {
			if size := sizes.Storage(); !size.IsZero() && (least == nil || size.Cmp(*least) < 0) {
				least = size
			}
		}
	}
	return least
}

func (p *pass) reportNodes() (troubles []string) {
	s := p.Status
	if p.set != nil {
		s.Replicas = *p.set.Spec.Replicas
	}
	for i, n := range p.nodes[:min(len(p.nodes), int(s.Replicas))] {
		status := api.NodeStatus{NodeID: int32(i + 1), PodName: p.PodName(i), Ready: n.readyFor(0)}
		if n.member != nil {
			status.State, status.Version = n.member.State, n.member.Version
		}
		if status.Ready {
			s.ReadyNodes++
		}
		switch {
		case n.silence != nil:
			troubles = append(troubles, fmt.Sprintf("%s: %v", status.PodName, n.silence))
		case !status.Ready:
			troubles = append(troubles, status.PodName+" is not ready")
		case n.member != nil && status.State != "up":
			troubles = append(troubles, status.PodName+" is "+status.State)
		}
		s.Nodes = append(s.Nodes, status)
	}
	return troubles
}

func (p *pass) reportPartitions() (troubles []string) {
	if p.leader == nil {
		return []string{"no leader of the metadata answers"}
	}
	s, view := p.Status, p.leader.view
	s.LeaderNodeID = int32(view.NodeID)
	s.PartitionSummary = &api.PartitionSummary{Total: view.Partitions, UnderReplicated: view.Unwell - view.Leaderless, Offline: view.Leaderless}
	if view.Unwell > 0 {
		troubles = append(troubles, fmt.Sprintf("partitions that lack a replica or a leader: %d", view.Unwell))
	}
	for _, waiting := range view.Waiting {
		if waiting.Reason != "" {
			troubles = append(troubles, fmt.Sprintf("node %d is not let in: %s", waiting.ID, waiting.Reason))
		}
	}
	return troubles
}

func (p *pass) ignored() map[string]bool {
	isSet := map[string]bool{
		"columnarEnabled":               p.Spec.ColumnarEnabled,
		"vectorSearch":                  p.Spec.VectorSearch.Enabled,
		"schemaRegistry":                p.Spec.SchemaRegistry.Enabled,
		"updateStrategy.maxUnavailable": p.Spec.UpdateStrategy.MaxUnavailable > 1,
	}
	for _, l := range p.Spec.Listeners {
		isSet["the ingress listener "+l.Name] = l.Type == "ingress"
	}
	return isSet
}

package controller

import (
	"context"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"chronik.example/operator/internal/broker"
	"chronik.example/operator/internal/objects"
	"chronik.example/operator/internal/plan"
)

// Annotations of claims. They go with their claim, so they never apply to a later one.
const (
	leavingAnnotation = "chronik.io/leaving" // by the operator
	replaceAnnotation = "chronik.io/replace" // by a person
)

// The sizes of a cluster.
const (
	nodesMin = 3
	nodesMax = 128
)

// The results of a pass that does not reach the plan.
const (
	actionPaused  plan.Action = "Paused"
	actionRestore plan.Action = "Restore"
)

// pass is one reconciliation of a cluster: observe, apply, take one step, report.
type pass struct {
	*operator
	*objects.Cluster
	set      *appsv1.StatefulSet // nil if there is none
	nodes    []node              // by ordinal
	leader   *node               // of the metadata; nil if none answers
	failures error
}

func (o *operator) syncCluster(ctx context.Context, resource client.Object) time.Duration {
	if resource.GetDeletionTimestamp() != nil {
		return 0
	}
	p := &pass{operator: o, Cluster: objects.ClusterOf(resource)}
	step, err := p.run(ctx)
	if errors.As(err, new(broker.NotYet)) {
		step.Message += ": " + err.Error()
	} else {
		p.note(err)
	}
	p.report(step)
	if p.failures == nil && (step.Action == plan.Done || step.Action == actionPaused) {
		return o.resync
	}
	return retry
}

func (p *pass) note(err error) { p.failures = errors.Join(p.failures, err) }

func (p *pass) run(ctx context.Context) (plan.Step, error) {
	if err := p.observe(ctx); err != nil {
		return plan.Step{Action: plan.Wait}, err
	}
	if p.Spec.Paused {
		return plan.Step{Action: actionPaused}, nil
	}
	p.growClaims(ctx)
	if err := p.applyAll(ctx, p.replicas()); err != nil {
		return plan.Step{Action: plan.Wait}, err
	}
	if p.restoring() {
		return plan.Step{Action: actionRestore, Message: "restoring the first node from the backup"}, p.restore(ctx)
	}
	step := plan.Next(p.state())
	if step.Action == plan.Done || step.Action == plan.Wait {
		return step, nil
	}
	log.FromContext(ctx).Info(step.Message, "step", step.Action, "n", step.N)
	err := p.take(ctx, step)
	log.FromContext(ctx).Info("the step has ended", "refusal", err)
	return step, err
}

// replicas is the StatefulSet's size, which only a step may lower. A new one gets a pod for each claim that was kept.
func (p *pass) replicas() int {
	switch {
	case p.Single != nil:
		return 1
	case p.set != nil && *p.set.Spec.Replicas >= nodesMin:
		return min(int(*p.set.Spec.Replicas), nodesMax)
	}
	return max(int(p.Spec.Replicas), p.claimCount())
}

func (p *pass) take(ctx context.Context, step plan.Step) error {
	switch step.Action {
	case plan.Scale:
		return p.scale(ctx, step.N)
	case plan.MarkLeaving:
		claim := p.nodes[step.N].claim
		if claim == nil {
			return broker.NotYet("it has no claim yet")
		}
		return p.edit(ctx, claim, func() { metav1.SetMetaDataAnnotation(&claim.ObjectMeta, leavingAnnotation, "true") })
	case plan.Shrink:
		return p.shrink(ctx, step.N)
	case plan.DeleteClaim:
		return p.remove(ctx, p.nodes[step.N].claim)
	case plan.DeletePod:
		return p.remove(ctx, p.nodes[step.N].pod)
	case plan.Restart:
		return p.restart(ctx, &p.nodes[step.N])
	case plan.Upgrade:
		return p.leader.http.Upgrade(ctx)
	}
	return nil
}

// scale stops pods only when the cluster confirms it, since a node that it does not list may be about to join.
func (p *pass) scale(ctx context.Context, replicas int) error {
	if replicas < p.replicas() {
		if err := p.leader.http.Shrink(ctx, replicas); err != nil {
			return err
		}
	}
	return p.applyAll(ctx, replicas)
}

// shrink gives up a removal once the spec wants the node back, if the cluster cancels it or refuses to begin it.
func (p *pass) shrink(ctx context.Context, nodes int) error {
	n := p.nodes[nodes]
	wanted := int(p.Spec.Replicas) > nodes && n.member != nil
	keep := func() error {
		return p.edit(ctx, n.claim, func() { delete(n.claim.Annotations, leavingAnnotation) })
	}
	if wanted && n.member.Leaving && p.leader.http.CancelRemoval(ctx, n.member.ID) == nil {
		return keep()
	}
	err := p.leader.http.Shrink(ctx, nodes)
	if wanted && !n.member.Leaving && errors.As(err, new(broker.Conflict)) {
		return keep()
	}
	return err
}

func (p *pass) restart(ctx context.Context, n *node) error {
	if p.Single == nil {
		if n.view == nil {
			return broker.NotYet("it does not answer")
		}
		if err := n.http.MayStop(ctx); err != nil {
			return err
		}
	}
	return p.remove(ctx, n.pod)
}

package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"chronik.example/operator/internal/objects"
)

// applyAll applies the chart's objects, and updates p.set. A failure of the StatefulSet is returned, and blocks the next step. Other objects block only a new cluster.
func (p *pass) applyAll(ctx context.Context, replicas int) error {
	set, others, err := p.Render(p.chart, replicas, func(apiVersion, kind, _, name string) (map[string]any, error) {
		old, err := p.lookup(ctx, apiVersion, kind, name)
		if old == nil {
			return map[string]any{}, err
		}
		return old.Object, nil
	})
	if err != nil {
		return err
	}
	if p.set == nil && p.Status.ClusterID == "" {
		if err := p.checkNames(ctx, others); err != nil {
			return err
		}
	}
	for _, object := range others {
		p.note(p.apply(ctx, object))
	}
	p.note(p.pruneServices(ctx, others))
	if err := p.apply(ctx, p.held(set)); err != nil {
		return err
	}
	p.set = &appsv1.StatefulSet{}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(set.Object, p.set)
}

// checkNames keeps a new cluster from another program's name. Its NetworkPolicy would select that program's pods.
func (p *pass) checkNames(ctx context.Context, wanted []*unstructured.Unstructured) error {
	for _, object := range wanted {
		old, err := p.lookup(ctx, object.GetAPIVersion(), object.GetKind(), object.GetName())
		if old != nil && !p.owns(old) && !hasClusterKey(old) {
			err = errForeign
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", object.GetKind(), object.GetName(), err)
		}
	}
	return nil
}

// hasClusterKey recognizes a cluster's Secret that Helm or a person has made.
func hasClusterKey(object *unstructured.Unstructured) bool {
	data, _, _ := unstructured.NestedStringMap(object.Object, "data")
	return data["cluster-secret"] != "" || data["admin-key"] != ""
}

// lookup returns nil for a missing object.
func (p *pass) lookup(ctx context.Context, apiVersion, kind, name string) (*unstructured.Unstructured, error) {
	object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": apiVersion, "kind": kind}}
	if found, err := p.find(ctx, p.Namespace, name, object); !found {
		return nil, err
	}
	return object, nil
}

func (p *pass) apply(ctx context.Context, object *unstructured.Unstructured) error {
	old, err := p.lookup(ctx, object.GetAPIVersion(), object.GetKind(), object.GetName())
	switch {
	case err != nil:
	case object.GetKind() == "Secret": // it has no owner, so it stays with the claims
		if old == nil && p.set != nil && p.set.Status.ReadyReplicas > 0 {
			err = errors.New("it is missing, and running nodes use its keys; restore it, or delete all pods")
		}
	case old != nil && !p.owns(old):
		err = errForeign
	default:
		err = controllerutil.SetControllerReference(p.Resource, object, p.Scheme())
	}
	if err == nil {
		err = p.Apply(ctx, client.ApplyConfigurationFromUnstructured(object), client.ForceOwnership)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", object.GetKind(), object.GetName(), err)
	}
	return nil
}

var errForeign = errors.New("it does not belong to this resource; delete it, or choose another name")

// owns includes the objects that `kubectl delete --cascade=orphan` has left.
func (p *pass) owns(object client.Object) bool {
	orphan := metav1.GetControllerOf(object) == nil && object.GetLabels()[objects.ManagedBy] == objects.Operator
	return orphan || metav1.IsControlledBy(object, p.Resource)
}

// pruneServices deletes the Services of removed pods and listeners.
func (p *pass) pruneServices(ctx context.Context, wanted []*unstructured.Unstructured) error {
	var services corev1.ServiceList
	err := p.cache.List(ctx, &services, client.InNamespace(p.Namespace), client.MatchingLabels(p.Labels()))
	for _, service := range services.Items {
		same := func(o *unstructured.Unstructured) bool {
			return o.GetKind() == "Service" && o.GetName() == service.Name
		}
		if p.owns(&service) && !slices.ContainsFunc(wanted, same) {
			err = errors.Join(err, p.remove(ctx, &service))
		}
	}
	return err
}

// growClaims needs no running pod, since a full disk may be the reason why none runs.
func (p *pass) growClaims(ctx context.Context) {
	size := p.Spec.Storage.Size
	for _, n := range p.nodes {
		if c := n.claim; c != nil && c.Status.Phase == corev1.ClaimBound && c.Spec.Resources.Requests.Storage().Cmp(size) < 0 {
			p.note(p.edit(ctx, c, func() { c.Spec.Resources.Requests[corev1.ResourceStorage] = size }))
		}
	}
}

// Package controller has the reconcilers. They do the I/O; package plan and chronikd decide.
package controller

import (
	"context"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/labels"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/chart"
	"chronik.example/operator/internal/objects"
)

// retry is the time between two passes over a resource that has not reached its spec.
const retry = 2 * time.Second

type operator struct {
	client.Client               // without a cache
	cache         client.Reader // may lag
	chart         *chart.Chart
	resync        time.Duration
}

// CacheOptions limits the watches to the operator's own objects, and to a namespace unless that is empty.
func CacheOptions(namespace string) cache.Options {
	own := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{objects.ManagedBy: objects.Operator})}
	options := cache.Options{ByObject: map[client.Object]cache.ByObject{&appsv1.StatefulSet{}: own, &corev1.Service{}: own}}
	if namespace != "" {
		options.DefaultNamespaces = map[string]cache.Config{namespace: {}}
	}
	return options
}

// Add gives the manager a controller for each kind.
func Add(manager ctrl.Manager, templates *chart.Chart, resync time.Duration) error {
	o := &operator{client.WithFieldOwner(manager.GetClient(), objects.Operator), manager.GetCache(), templates, resync}
	return errors.Join(
		add[client.Object](manager, o, &api.ChronikCluster{}, o.syncCluster, &appsv1.StatefulSet{}, &corev1.Service{}),
		add[client.Object](manager, o, &api.ChronikStandalone{}, o.syncCluster, &appsv1.StatefulSet{}, &corev1.Service{}),
		add(manager, o, &api.ChronikTopic{}, o.syncTopic),
		add(manager, o, &api.ChronikUser{}, o.syncUser),
		add(manager, o, &api.ChronikAutoScaler{}, syncAutoScaler))
}

// add runs sync for each resource of a kind, and stores the status. sync returns the time until the next pass, or 0.
func add[T client.Object](manager ctrl.Manager, o *operator, kind T, sync func(context.Context, T) time.Duration, owned ...client.Object) error {
	// A watch of whole resources would fail for all of them if one could not be decoded.
	b := ctrl.NewControllerManagedBy(manager).For(kind, builder.OnlyMetadata, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	for _, other := range owned {
		b = b.Owns(other)
	}
	return b.Complete(reconcile.Func(func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
		resource := kind.DeepCopyObject().(T)
		if err := o.Get(ctx, request.NamespacedName, resource); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
		before := resource.DeepCopyObject().(T)
		pause := sync(ctx, resource)
		if !equality.Semantic.DeepEqual(before, resource) {
			if err := o.Status().Patch(ctx, resource, client.MergeFrom(before)); err != nil {
				return ctrl.Result{}, client.IgnoreNotFound(err)
			}
		}
		return ctrl.Result{RequeueAfter: pause}, nil
	}))
}

func syncAutoScaler(_ context.Context, scaler *api.ChronikAutoScaler) time.Duration {
	scaler.Status.Phase, scaler.Status.ObservedGeneration = "NotSupported", scaler.Generation
	setCondition(&scaler.Status, "Ready", false, "NotSupported", "use kubectl scale or a HorizontalPodAutoscaler on the ChronikCluster")
	return 0
}

// find reads an object, and says whether it exists.
func (o *operator) find(ctx context.Context, namespace, name string, object client.Object) (bool, error) {
	err := o.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, object)
	return err == nil, client.IgnoreNotFound(err)
}

// remove deletes the observed object, and never a successor with its name.
func (o *operator) remove(ctx context.Context, object client.Object) error {
	return client.IgnoreNotFound(o.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}, client.PropagationPolicy("Background")))
}

// edit stores a change to an object, unless the object has changed since it was read.
func (o *operator) edit(ctx context.Context, object client.Object, change func()) error {
	before := object.DeepCopyObject().(client.Object)
	if change(); equality.Semantic.DeepEqual(before, object) {
		return nil
	}
	return o.Patch(ctx, object, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

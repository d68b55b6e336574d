package controller

import (
	"context"
	"errors"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/broker"
	"chronik.example/operator/internal/objects"
)

const (
	finalizer    = "chronik.io/delete"
	kafkaTimeout = 20 * time.Second
)

// dependent is a topic or a user: a resource that lives in a cluster.
type dependent struct {
	resource client.Object
	status   *api.Status
	cluster  api.ClusterRef
	sync     kafkaTask
	remove   kafkaTask                   // nil if deleting the resource changes nothing in the cluster
	prepare  func(context.Context) error // runs first, also without a cluster; may be nil
}

type kafkaTask func(context.Context, *objects.Cluster, *broker.Kafka) error

// pending is a reason to wait for the cluster.
type pending string

func (p pending) Error() string { return string(p) }

func (o *operator) syncDependent(ctx context.Context, d dependent) time.Duration {
	d.status.ObservedGeneration = d.resource.GetGeneration()
	err := o.runDependent(ctx, d)
	phase, message, pause := "Ready", "", o.resync
	if err != nil {
		phase, message, pause = "Error", err.Error(), min(o.resync, 5*retry)
	}
	if errors.As(err, new(pending)) || errors.As(err, new(broker.NotYet)) {
		phase = "Pending"
	} else if errors.As(err, new(broker.Conflict)) {
		phase = "Conflict"
	}
	d.status.Phase = phase
	setCondition(d.status, "Ready", err == nil, phase, message)
	return pause
}

func (o *operator) runDependent(ctx context.Context, d dependent) error {
	deleted := d.resource.GetDeletionTimestamp()
	if deleted != nil && !controllerutil.ContainsFinalizer(d.resource, finalizer) {
		return nil
	}
	if d.prepare != nil {
		if err := d.prepare(ctx); err != nil {
			return err
		}
	}
	var cluster client.Object = &api.ChronikCluster{}
	if d.cluster.Kind == "ChronikStandalone" {
		cluster = &api.ChronikStandalone{}
	}
	found, err := o.find(ctx, d.resource.GetNamespace(), d.cluster.Name, cluster)
	if err != nil {
		return err
	}
	if !found || cluster.GetDeletionTimestamp() != nil { // a finalizer would block the deletion of the namespace
		return errors.Join(o.setFinalizer(ctx, d.resource, false), pending("there is no "+d.cluster.Kind+" "+d.cluster.Name))
	}
	if deleted == nil {
		if err := o.setFinalizer(ctx, d.resource, d.remove != nil); err != nil {
			return err
		}
		return o.withKafka(ctx, objects.ClusterOf(cluster), d.sync)
	}
	// A cluster resource that is younger than the deletion has taken over the volumes of the one that was meant.
	if d.remove != nil && cluster.GetCreationTimestamp().Time.Before(deleted.Time) {
		wholesale, err := o.goesWithItsKind(ctx, d.resource)
		if err == nil && !wholesale {
			err = o.withKafka(ctx, objects.ClusterOf(cluster), d.remove)
		}
		if err != nil {
			return err
		}
	}
	return o.setFinalizer(ctx, d.resource, false)
}

// goesWithItsKind says whether the kind's definition is being deleted. The API server then refuses new resources of the kind.
// A dry run shows that, and needs no right outside of the namespace.
func (o *operator) goesWithItsKind(ctx context.Context, resource client.Object) (bool, error) {
	twin := resource.DeepCopyObject().(client.Object)
	twin.SetResourceVersion("")
	err := o.Create(ctx, twin, client.DryRunAll)
	if err != nil && strings.Contains(err.Error(), "custom resource definition is terminating") {
		return true, nil
	}
	// A quota, a webhook or a namespace that is being deleted may refuse too. The API server asks these after it has checked the kind.
	if apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err) || apierrors.IsInvalid(err) {
		return false, nil
	}
	return false, err
}

func (o *operator) setFinalizer(ctx context.Context, resource client.Object, wanted bool) error {
	stored := resource.DeepCopyObject().(client.Object) // the answer must not overwrite the new status
	return o.edit(ctx, stored, func() {
		if wanted {
			controllerutil.AddFinalizer(stored, finalizer)
		} else {
			controllerutil.RemoveFinalizer(stored, finalizer)
		}
	})
}

func (o *operator) withKafka(ctx context.Context, c *objects.Cluster, task kafkaTask) error {
	if c.Spec.Paused {
		return pending(c.Name + " is paused")
	}
	if c.Status.ReadyNodes == 0 {
		return pending(c.Name + " has no ready node")
	}

	set := &appsv1.StatefulSet{}
	if _, err := o.find(ctx, c.Namespace, c.Name, set); err != nil {
		return err
	}
	c.Kept = objects.KeptAnonymous(set)

	listener, err := c.AdminListener()
	if err != nil {
		return err
	}
	secrets, password := o.secrets(c.Namespace), ""
	trust, err := secrets.trust(ctx, c.TLSSecret(listener))
	if err == nil && listener.SASL {
		password, err = secrets.value(ctx, api.SecretKey{Name: c.Name, Key: "password-" + objects.Operator})
	}
	if err != nil {
		return err
	}
	kafka, err := broker.NewKafka(c.Bootstrap(listener), trust, objects.Operator, password)
	if err != nil {
		return err
	}
	defer kafka.Close()
	ctx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	return task(ctx, c, kafka)
}

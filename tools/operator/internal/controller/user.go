package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/broker"
	"chronik.example/operator/internal/objects"
)

// userAnnotation marks a Secret that the operator has made for the user of this name. The Secret has no owner, so the password
// outlives the resource as the login does.
const userAnnotation = "chronik.io/user"

type user struct {
	*api.ChronikUser
	operator *operator
}

func (o *operator) syncUser(ctx context.Context, resource *api.ChronikUser) time.Duration {
	u := user{resource, o}
	d := dependent{resource: resource, status: &u.Status.Status, cluster: u.Spec.ClusterRef, sync: u.sync, prepare: u.keepSecret}
	if u.Name != objects.Operator {
		d.remove = u.remove
	}
	pause := o.syncDependent(ctx, d)
	setIgnored(d.status, map[string]bool{"schemaRegistry": u.Spec.SchemaRegistry.Enabled})
	return pause
}

func (u user) sync(ctx context.Context, c *objects.Cluster, kafka *broker.Kafka) error {
	if u.Name == objects.Operator {
		return broker.Conflict("the operator logs in with this name; choose another")
	}
	if !c.HasLogins() {
		return broker.Conflict(c.Name + " has no logins; give it a listener with sasl: true")
	}
	// ACLs come first, so that a missing Secret never delays a revocation.
	count, err := kafka.SyncACLs(ctx, u.Name, u.Spec.Authorization.ACLs)
	if err != nil {
		return err
	}
	u.Status.ACLCount = int32(count)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: u.Namespace, Name: u.secretName()}}
	if _, err := controllerutil.CreateOrUpdate(ctx, u.operator, secret, func() error { return u.fill(ctx, c, secret) }); err != nil {
		return err
	}
	changed := secret.ResourceVersion != u.Status.CredentialsVersion
	if err := kafka.SyncPassword(ctx, u.Name, u.mechanism(), string(secret.Data["password"]), changed); err != nil {
		return err
	}
	u.Status.CredentialsSecret, u.Status.CredentialsVersion = secret.Name, secret.ResourceVersion
	return nil
}

// remove makes the resource the Secret's owner, so Kubernetes deletes both.
func (u user) remove(ctx context.Context, _ *objects.Cluster, kafka *broker.Kafka) error {
	if err := kafka.DeleteUser(ctx, u.Name); err != nil {
		return err
	}
	return u.editSecret(ctx, func(secret *corev1.Secret) {
		secret.OwnerReferences = append(secret.OwnerReferences, metav1.OwnerReference{
			APIVersion: "chronik.io/v1alpha1", Kind: "ChronikUser", Name: u.Name, UID: u.UID,
		})
	})
}

// keepSecret frees a Secret that this resource owns, as those of earlier releases are.
func (u user) keepSecret(ctx context.Context) error {
	return u.editSecret(ctx, func(secret *corev1.Secret) {
		secret.OwnerReferences = slices.DeleteFunc(secret.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.UID == u.UID })
		u.mark(secret)
	})
}

// editSecret does nothing if the Secret is missing, or is somebody else's.
func (u user) editSecret(ctx context.Context, change func(*corev1.Secret)) error {
	secret := &corev1.Secret{}
	if found, err := u.operator.find(ctx, u.Namespace, u.secretName(), secret); !found || !u.owns(secret) {
		return err
	}
	return u.operator.edit(ctx, secret, func() { change(secret) })
}

func (u user) secretName() string { return u.Name + "-credentials" }

func (u user) owns(secret *corev1.Secret) bool {
	return secret.Annotations[userAnnotation] == u.Name || metav1.IsControlledBy(secret, u)
}

// mark adds the cluster's label, so the command that deletes its data deletes this Secret too.
func (u user) mark(secret *corev1.Secret) {
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, userAnnotation, u.Name)
	metav1.SetMetaDataLabel(&secret.ObjectMeta, "app", u.Spec.ClusterRef.Name)
}

func (u user) mechanism() string {
	return strings.ToUpper(strings.TrimPrefix(u.Spec.Authentication.Type, "sasl-"))
}

// fill puts all that a client needs into the user's Secret. A Secret of somebody else is changed only if the spec names it.
func (u user) fill(ctx context.Context, c *objects.Cluster, secret *corev1.Secret) error {
	source := u.Spec.Authentication.PasswordSecret
	named := source != nil && source.Name == secret.Name
	if secret.UID == "" {
		u.mark(secret)
	} else if !named && !u.owns(secret) {
		return broker.Conflict("the Secret " + secret.Name + " exists already; delete it, or name it in passwordSecret")
	}
	listener, err := c.AdminListener()
	if err != nil {
		return err
	}
	values := map[string]string{
		"username": u.Name, "bootstrap.servers": c.Bootstrap(listener), "sasl.mechanism": u.mechanism(), "security.protocol": "SASL_PLAINTEXT",
	}
	if listener.TLS {
		values["security.protocol"] = "SASL_SSL"
	}
	if source == nil || named {
		key := cmp.Or(source, &api.SecretKey{Key: "password"}).Key
		values[key] = cmp.Or(string(secret.Data[key]), rand.Text())
		values["password"] = values[key]
	} else if values["password"], err = u.operator.secrets(u.Namespace).value(ctx, *source); err != nil {
		return err
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	for key, value := range values {
		secret.Data[key] = []byte(value)
	}
	return nil
}

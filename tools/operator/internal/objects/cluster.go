// Package objects turns a resource into the chart's values, and adapts the chart's objects to the operator. It does no I/O.
package objects

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"chronik.example/operator/api"
)

// Operator is the operator's name: as a field manager, in the label ManagedBy, and as the broker's super user.
const Operator = "chronik-operator"

// Cluster is a ChronikCluster, or a ChronikStandalone as a cluster of one node.
type Cluster struct {
	Resource        client.Object
	Namespace, Name string
	Spec            api.ClusterSpec
	Single          *api.StandaloneSpec // nil in a ChronikCluster
	Status          *api.ClusterStatus  // within Resource
	Kept            []string            // from KeptAnonymous
}

// Access says how to reach a node's HTTP port. Each pod carries its own, since the spec may be newer than the pod.
type Access struct {
	Port      api.Port      `json:"port"`
	Key       api.SecretKey `json:"key"`
	TLSSecret string        `json:"tlsSecret,omitempty"`
}

// ClusterOf takes a resource of either kind.
func ClusterOf(resource client.Object) *Cluster {
	c := &Cluster{Resource: resource, Namespace: resource.GetNamespace(), Name: resource.GetName()}
	switch r := resource.(type) {
	case *api.ChronikCluster:
		c.Spec, c.Status = r.Spec, &r.Status
	case *api.ChronikStandalone:
		c.Spec, c.Single, c.Status = api.ClusterSpec{NodeSpec: r.Spec.NodeSpec, Replicas: 1}, &r.Spec, &r.Status
	}
	return c
}

// PodName is the name of the pod with this ordinal.
func (c *Cluster) PodName(n int) string { return fmt.Sprintf("%s-%d", c.Name, n) }

// ClaimName is the name of that pod's claim.
func (c *Cluster) ClaimName(n int) string { return "data-" + c.PodName(n) }

// Listeners returns those that have an effect, or the default one.
func (c *Cluster) Listeners() []api.Listener {
	listeners := slices.DeleteFunc(slices.Clone(c.Spec.Listeners), func(l api.Listener) bool { return l.Type == "ingress" })
	if len(listeners) > 0 {
		return listeners
	}
	l := api.Listener{Name: "kafka", Port: 9092, Type: "internal", TLS: c.Spec.TLS != nil}
	l.SASL = !c.Spec.Insecure && !slices.Contains(c.Kept, l.Name)
	if c.Single != nil {
		l.Port = cmp.Or(c.Single.KafkaPort, l.Port)
	}
	return []api.Listener{l}
}

// HasLogins says whether the cluster has users and ACLs.
func (c *Cluster) HasLogins() bool {
	return slices.ContainsFunc(c.Listeners(), func(l api.Listener) bool { return l.SASL })
}

// AdminListener is the listener through which the operator manages topics and users.
func (c *Cluster) AdminListener() (api.Listener, error) {
	for _, l := range c.Listeners() {
		if l.Type == "internal" && l.SASL == c.HasLogins() {
			return l, nil
		}
	}
	return api.Listener{}, fmt.Errorf("%s needs an internal listener with sasl: %t", c.Name, c.HasLogins())
}

// Bootstrap is a listener's address within Kubernetes.
func (c *Cluster) Bootstrap(l api.Listener) string {
	service := c.Name
	if l.Type != "internal" {
		service += "-" + l.Name + "-0"
	}
	return fmt.Sprintf("%s.%s.svc:%d", service, c.Namespace, l.Port)
}

// TLSSecret names the Secret with a listener's certificate. It is empty without TLS.
func (c *Cluster) TLSSecret(l api.Listener) string {
	switch {
	case !l.TLS:
		return ""
	case c.Spec.TLS != nil:
		return cmp.Or(l.TLSSecret, c.Spec.TLS.Secret)
	}
	return l.TLSSecret
}

func (c *Cluster) access() Access {
	a := Access{Port: cmp.Or(c.Spec.UnifiedAPIPort, 6092), Key: *cmp.Or(c.Spec.AdminAPIKeySecret, &api.SecretKey{Name: c.Name, Key: "admin-key"})}
	for _, l := range c.Listeners() {
		a.TLSSecret = cmp.Or(a.TLSSecret, c.TLSSecret(l))
	}
	if a.TLSSecret != "" && c.Spec.TLS != nil { // the HTTP port prefers the node's certificate
		a.TLSSecret = c.Spec.TLS.Secret
	}
	return a
}

// Revision is a hash of the settings that need a restart. It does not depend on the chart, so a new operator restarts no pod.
func (c *Cluster) Revision() string {
	spec := c.Spec
	spec.Listeners = c.Listeners()
	for i := range spec.Listeners {
		spec.Listeners[i].Annotations = nil
	}
	fields := asMap(spec)
	for _, name := range []string{
		"replicas", "storage", "paused", "insecure", "recoverFrom", "finalizeUpgrade", "podDisruptionBudget", "updateStrategy",
		"columnarEnabled", "vectorSearch", "schemaRegistry",
	} {
		delete(fields, name)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(asJSON(fields)))
}

// asJSON is for values that came from JSON, and so cannot fail.
func asJSON(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

func asMap(value any) (fields map[string]any) {
	if err := json.Unmarshal(asJSON(value), &fields); err != nil {
		panic(err)
	}
	return fields
}

package objects

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"chronik.example/operator/api"
)

type fields = map[string]any

// reserved has the options that must come from a field, and the remedy. Set in another way, they would lock the
// operator out, or leave a listener open that seems to be closed.
var reserved = map[string]string{
	"admin.api.key":    "adminApiKeySecret",
	"http.port":        "unifiedApiPort",
	"unified.api.port": "unifiedApiPort",
	"listeners":        "listeners",
	"sasl.enabled":     "a listener with sasl: true",
	"sasl.users":       "a listener with sasl: true, and ChronikUser",
	"tls.cert":         "a listener with tls: true",
}

func (c *Cluster) check() error {
	names := slices.Sorted(maps.Keys(c.Spec.Config))
	for _, variable := range c.Spec.Env {
		if strings.HasPrefix(variable.Name, "CHRONIK_") {
			names = append(names, variable.Name)
		}
	}
	for _, name := range names {
		if remedy, found := reserved[optionName(name)]; found {
			return fmt.Errorf("%s cannot be in config or env; use %s", name, remedy)
		}
	}
	exposed := c.Single != nil && cmp.Or(c.Single.ServiceType, "ClusterIP") != "ClusterIP"
	for _, l := range c.Listeners() {
		kept := !exposed && l.Type == "internal" && slices.Contains(c.Kept, l.Name)
		if !l.SASL && !c.Spec.Insecure && !kept {
			return errors.New("listener " + l.Name + " has no logins; give it sasl: true, or set insecure: true in the spec")
		}
	}
	return nil
}

func optionName(name string) string {
	return strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(strings.TrimPrefix(name, "CHRONIK_")))
}

func (c *Cluster) values(replicas int) fields {
	s := &c.Spec
	v := withoutUnset(fields{
		"replicas":           replicas,
		"image":              s.Image,
		"imagePullPolicy":    s.ImagePullPolicy,
		"imagePullSecrets":   s.ImagePullSecrets,
		"storage":            s.Storage,
		"adminKeySecret":     s.AdminAPIKeySecret,
		"minReadySeconds":    s.UpdateStrategy.RestartDelaySecs,
		"stopWithoutAsking":  true, // the operator asks before it deletes a pod
		"tls":                s.TLS,
		"nodeSelector":       s.NodeSelector,
		"tolerations":        s.Tolerations,
		"podSecurityContext": s.PodSecurityContext,
		"ports":              withoutUnset(fields{"http": s.UnifiedAPIPort, "wal": s.WalPort, "raft": s.RaftPort}),
		"listeners":          c.listenerValues(),
		"env":                c.variables(),
		"config":             c.options(),
		"topologySpread":     withoutUnset(fields{"topologyKey": s.AntiAffinityTopologyKey}),
	})
	if c.HasLogins() {
		v["users"], v["superUsers"] = []string{Operator}, []string{Operator}
	}
	if s.ObjectStore != nil {
		v["objectStore"] = fields{"url": storeURL(s.ObjectStore), "credentialsSecret": s.ObjectStore.CredentialsSecret}
	}
	if s.AntiAffinity == "required" {
		v["affinity"] = fields{"podAntiAffinity": fields{"requiredDuringSchedulingIgnoredDuringExecution": []fields{{
			"topologyKey":   cmp.Or(s.AntiAffinityTopologyKey, "kubernetes.io/hostname"),
			"labelSelector": fields{"matchLabels": fields{"app": c.Name}},
		}}}}
	}
	return v
}

func (c *Cluster) listenerValues() (all []fields) {
	for _, l := range c.Listeners() {
		v := asMap(l)
		v["tls"], v["sasl"], v["insecure"] = l.TLS, l.SASL, c.Spec.Insecure
		all = append(all, v)
	}
	return all
}

func (c *Cluster) variables() (all []fields) {
	for _, variable := range c.Spec.Env {
		v := withoutUnset(fields{"name": variable.Name, "value": variable.Value})
		if variable.ValueFromSecret != nil {
			v["valueFrom"] = fields{"secretKeyRef": variable.ValueFromSecret}
		}
		all = append(all, v)
	}
	return all
}

func (c *Cluster) options() fields {
	s := &c.Spec
	options := fields{
		"default.replication.factor": s.ReplicationFactor,
		"min.insync.replicas":        s.MinInsyncReplicas,
		"metrics.port":               s.MetricsPort,
		"log.level":                  s.LogLevel,
		"wal.profile":                strings.Replace(s.WalProfile, "auto", "adaptive", 1),
		"produce.profile":            s.ProduceProfile,
	}
	if s.AutoRecover != nil && !*s.AutoRecover {
		options["cluster.admit"] = "manual"
	}
	if store := s.ObjectStore; store != nil && store.Backend != "local" {
		options[store.Backend+".endpoint"] = store.Endpoint
		if store.Backend == "s3" {
			options["s3.region"] = store.Region
		}
	}
	options = withoutUnset(options)
	for name, value := range s.Config {
		options[optionName(name)] = value
	}
	if others, found := options["super.users"]; found && c.HasLogins() {
		options["super.users"] = fmt.Sprintf("User:%s;%s", Operator, others)
	}
	return options
}

func storeURL(store *api.ObjectStore) string {
	scheme := map[string]string{"s3": "s3://", "gcs": "gs://", "azure": "az://", "local": "file://"}[store.Backend]
	return scheme + path.Join(cmp.Or(store.Bucket, "chronik-storage"), store.Prefix)
}

// withoutUnset drops zero values, so that the chart's defaults hold.
func withoutUnset(f fields) fields {
	maps.DeleteFunc(f, func(_ string, value any) bool { return reflect.ValueOf(value).IsZero() })
	return f
}

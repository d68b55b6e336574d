package objects

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/chart"
)

const chartDirectory = "../../../deploy/chart"

const everything = `
replicas: 5
imagePullPolicy: Always
imagePullSecrets: [{name: registry}]
resources: {requests: {memory: 4Gi}}
storage: {size: 1Ti, storageClass: fast, accessModes: [ReadWriteOncePod]}
replicationFactor: 4
minInsyncReplicas: 3
walPort: 7001
raftPort: 7002
unifiedApiPort: 7003
metricsPort: 7004
tls: {secret: nodes}
listeners:
  - {name: in, port: 9092, type: internal, sasl: true}
  - {name: out, port: 9094, type: nodeport, nodePortBase: 30092, sasl: true, tls: true, tlsSecret: outer}
  - {name: web, port: 443, type: ingress}
objectStore: {backend: s3, bucket: events, prefix: prod, region: north, endpoint: "http://store", credentialsSecret: bucket}
adminApiKeySecret: {name: mine, key: api-key}
antiAffinity: required
antiAffinityTopologyKey: zone
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
podDisruptionBudget: {maxUnavailable: 0}
updateStrategy: {restartDelaySecs: 0}
podSecurityContext: {fsGroup: 1000680000}
podTemplate: {spec: {priorityClassName: high, containers: [{name: chronik, workingDir: /data}]}}
env: [{name: A, value: b}, {name: C, valueFromSecret: {name: d, key: e}}]
config: {super_users: "User:root", log.retention.bytes: "10000000000"}
logLevel: debug
walProfile: auto
produceProfile: extreme
autoRecover: false
`

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func cluster(spec string) *Cluster {
	r := &api.ChronikCluster{}
	for _, text := range []string{"{replicas: 3, image: chronik, walPort: 9291, raftPort: 5001, storage: {size: 50Gi}}", spec} {
		must(0, yaml.UnmarshalStrict([]byte(text), &r.Spec))
	}
	r.Namespace, r.Name = "shop", "events"
	return ClusterOf(r)
}

func nothing(_, _, _, _ string) (map[string]any, error) { return map[string]any{}, nil }

func TestHelmMakesTheSameObjects(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip(err)
	}
	texts := func(all []*unstructured.Unstructured) (texts []string) {
		for _, object := range all {
			delete(object.Object, "data") // random keys
			texts = append(texts, string(asJSON(object)))
		}
		return slices.Sorted(slices.Values(texts))
	}
	for _, c := range []*Cluster{cluster("replicas: 1"), cluster("{}"), cluster(everything)} {
		values := c.values(int(c.Spec.Replicas))
		helm := exec.Command("helm", "template", c.Name, chartDirectory, "-n", c.Namespace, "-f-")
		helm.Stdin, helm.Stderr = bytes.NewReader(asJSON(values)), t.Output()
		want := texts(must(chart.Decode(bytes.NewReader(must(helm.Output())))))
		got := texts(must(must(chart.Load(chartDirectory)).Render(c.Namespace, c.Name, values, nothing)))
		if len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestEachFieldReachesTheObjects(t *testing.T) {
	set, others, err := cluster(everything).Render(must(chart.Load(chartDirectory)), 5, nothing)
	text := strings.NewReplacer(`","value":`, "=", `"`, "", `\`, "").Replace(string(asJSON(append(must(others, err), set))))
	for want := range strings.FieldsSeq(`
		type:OnDelete replicas:5 imagePullPolicy:Always [{name:registry}] resources:{requests:{memory:4Gi}} storage:1Ti
		storageClassName:fast [ReadWriteOncePod] REPLICATION_FACTOR=4 INSYNC_REPLICAS=3 :9092:7001:7002 HTTP_PORT=7003
		METRICS_PORT=7004 =IN:SASL_PLAINTEXT,OUT:SASL_SSL} BROKER_PROTOCOL=SSL nodePort:30096 secretName:outer
		URL=s3://events/prod S3_REGION=north S3_ENDPOINT=http://store secretRef:{name:bucket} {key:api-key,name:mine}
		podAntiAffinity topologyKey:zone} {disk:ssd} key:dedicated maxUnavailable:0 minReadySeconds:0 fsGroup:1000680000
		runAsNonRoot:true priorityClassName:high workingDir:/data A=b {key:e,name:d} =User:chronik-operator;User:root
		RETENTION_BYTES=10000000000 LOG_LEVEL=debug WAL_PROFILE=adaptive PRODUCE_PROFILE=extreme ADMIT=manual
		{port:7003,key:{name:mine,key:api-key},tlsSecret:nodes}`) {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing", want)
		}
	}
}

// These are the recipes of chronik-operator(7).
func TestOpenShiftAndAKS(t *testing.T) {
	set, _, err := cluster(`
podTemplate:
  metadata: {labels: {azure.workload.identity/use: "true"}}
  spec:
    serviceAccountName: chronik
    securityContext: {$patch: replace, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
`).Render(must(chart.Load(chartDirectory)), 3, nothing)
	text := string(asJSON(must(set, err)))
	for _, want := range []string{
		`"app":"events","app.kubernetes.io/managed-by":"chronik-operator","azure.workload.identity/use":"true"`,
		`"securityContext":{"runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}`,
		`"serviceAccountName":"chronik"`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in %s", want, text)
		}
	}
}

func TestTheManualsClusterWithBackups(t *testing.T) {
	page := string(must(os.ReadFile("../../../../man/chronik-operator.7.md")))
	_, resource, _ := strings.Cut(page, "```yaml\n")
	resource, _, _ = strings.Cut(resource, "```")
	r := &api.ChronikCluster{}
	must(0, yaml.UnmarshalStrict([]byte(resource), r))
	r.Namespace = "shop"

	set, _, err := ClusterOf(r).Render(must(chart.Load(chartDirectory)), 3, nothing)
	text := string(asJSON(must(set, err)))
	for _, want := range []string{
		`{"name":"CHRONIK_OBJECT_STORE_URL","value":"s3://events/prod"}`,
		`{"name":"CHRONIK_OBJECT_STORE_TIERING","value":"false"}`,
		`{"name":"CHRONIK_OBJECT_STORE_BACKUP_KEEP_MS","value":"2d"}`,
		`{"name":"CHRONIK_S3_REGION","value":"eu-west-3"}`,
		`"envFrom":[{"secretRef":{"name":"bucket"}}]`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in %s", want, text)
		}
	}
}

func TestRefusals(t *testing.T) {
	for spec, want := range map[string]string{
		"listeners: [{name: out, port: 1, type: nodeport, nodePortBase: 30000}]":  "listener out has no logins",
		"listeners: [{name: in, port: 1, type: internal}]":                        "listener in has no logins; give it sasl: true, or set insecure: true",
		"listeners: [{name: in, port: 1, type: internal, tls: true, sasl: true}]": "Listener in has TLS and no certificate",
		"env: [{name: CHRONIK_SASL_USERS, value: 'a:b'}]":                         "CHRONIK_SASL_USERS cannot be",
		"config: {http_port: '1'}":                                                "http_port cannot be",
		"podTemplate: {spec: {containers: [{image: nameless}]}}":                  "podTemplate",
	} {
		if _, _, err := cluster(spec).Render(must(chart.Load(chartDirectory)), 3, nothing); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v", spec, err)
		}
	}
}

// Each spec is applied to the StatefulSet that the one before has left.
func TestOnlyARunningListenerStaysAnonymous(t *testing.T) {
	const released = `{spec: {template: {spec: {containers: [{env: [
		{name: CHRONIK_LISTENER_SECURITY_PROTOCOL_MAP, value: "KAFKA:PLAINTEXT,SAFE:SASL_SSL"}]}]}}}}`
	type step struct{ spec, want string }
	for before, steps := range map[string][]step{
		"{}": {
			{"{}", `"KAFKA:SASL_PLAINTEXT"`},
			{"insecure: true", `"KAFKA:PLAINTEXT"`},
			{"listeners: [{name: kafka, port: 1, type: internal}]", "listener kafka has no logins"},
			{"{}", `"KAFKA:SASL_PLAINTEXT"`},
		},
		released: {
			{"listeners: [{name: safe, port: 1, type: internal}]", "listener safe has no logins"},
			{"listeners: [{name: kafka, port: 1, type: nodeport, nodePortBase: 30000}]", "listener kafka has no logins"},
			{"{}", `"KAFKA:PLAINTEXT"`},
			{"listeners: [{name: kafka, port: 1, type: internal}]", `"KAFKA:PLAINTEXT"`},
			{"listeners: [{name: kafka, port: 1, type: internal, sasl: true}]", `"KAFKA:SASL_PLAINTEXT"`},
			{"{}", `"KAFKA:SASL_PLAINTEXT"`},
		},
	} {
		var old fields
		must(0, yaml.Unmarshal([]byte(strings.ReplaceAll(before, "\t", " ")), &old))
		lookup := func(_, kind, _, _ string) (fields, error) {
			if kind != "StatefulSet" {
				return fields{}, nil
			}
			return old, nil
		}

		for _, s := range steps {
			c, running := cluster(s.spec), &appsv1.StatefulSet{}
			must(0, yaml.Unmarshal(asJSON(old), running))
			c.Kept = KeptAnonymous(running)

			set, _, err := c.Render(must(chart.Load(chartDirectory)), 3, lookup)
			if err == nil {
				old = set.Object
			}
			if got := fmt.Sprint(err, string(asJSON(set))); !strings.Contains(got, s.want) {
				t.Errorf("%s: %s is missing in %s", s.spec, s.want, got)
			}
		}
	}
}

// If one of the two hashes changes, the next release of the operator restarts its users' pods.
func TestRevision(t *testing.T) {
	running := cluster("{}")
	running.Kept = []string{"kafka"}
	plain := running.Revision()
	if got := plain + " " + cluster(everything).Revision(); got != "a61284ecf822d1b8 33e1d5cd651c2d09" {
		t.Errorf("the revisions have changed: %s", got)
	}
	for spec, restarts := range map[string]bool{
		"{replicas: 5, storage: {size: 1Ti}, paused: true, finalizeUpgrade: a, updateStrategy: {restartDelaySecs: 1}}": false,

		"insecure: true": false,
		"image: other":   true,
		"config: {a: b}": true,
		"podTemplate: {metadata: {annotations: {restart: '1'}}}": true,
	} {
		changed := cluster(spec)
		changed.Kept = running.Kept
		if (changed.Revision() != plain) != restarts {
			t.Errorf("%s: restarts should be %t", spec, restarts)
		}
	}
}

package api

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
)

// NodeSpec has the settings that clusters and single nodes share.
//
// Pods restart when the hash of the spec changes. So a new field has no default, and is left out of the JSON when unset.
type NodeSpec struct {
	// +kubebuilder:default=chronik
	Image string `json:"image,omitempty"`
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	ImagePullPolicy  string     `json:"imagePullPolicy,omitempty"`
	ImagePullSecrets []NameRef  `json:"imagePullSecrets,omitempty"`
	Resources        *Resources `json:"resources,omitempty"`
	// +kubebuilder:default={}
	Storage Storage `json:"storage,omitzero,omitempty"`
	// The HTTP port. The default is 6092.
	UnifiedAPIPort Port `json:"unifiedApiPort,omitempty"`
	// One more port for /metrics.
	MetricsPort Port `json:"metricsPort,omitempty"`
	// The ports for clients. The default is 9092, internal, with logins unless insecure is set.
	// +listType=map
	// +listMapKey=name
	Listeners []Listener `json:"listeners,omitempty"`
	TLS       *TLS       `json:"tls,omitempty"`
	// Allows listeners without a login, and takes the login off the default listener.
	Insecure    bool         `json:"insecure,omitempty"`
	ObjectStore *ObjectStore `json:"objectStore,omitempty"`
	// The URL of an object store. A new resource without volumes begins with the backup there.
	RecoverFrom string `json:"recoverFrom,omitempty"`
	// The admin key. By default the operator makes one.
	AdminAPIKeySecret *SecretKey        `json:"adminApiKeySecret,omitempty"`
	NodeSelector      map[string]string `json:"nodeSelector,omitempty"`
	// As in a pod.
	Tolerations []runtime.RawExtension `json:"tolerations,omitempty"`
	// Is merged into the pods' securityContext.
	PodSecurityContext *runtime.RawExtension `json:"podSecurityContext,omitempty"`
	// A strategic merge patch for the pods' template. The container's name is chronik.
	PodTemplate *runtime.RawExtension `json:"podTemplate,omitempty"`
	// +listType=map
	// +listMapKey=name
	Env []Variable `json:"env,omitempty"`
	// Any options of chronik.toml(5), such as num.partitions.
	Config map[string]string `json:"config,omitempty"`
	// +kubebuilder:validation:Enum=error;warn;info;debug;trace
	LogLevel string `json:"logLevel,omitempty"`
	// +kubebuilder:validation:Enum=auto;adaptive;low;medium;high;ultra
	WalProfile string `json:"walProfile,omitempty"`
	// +kubebuilder:validation:Enum=low-latency;balanced;high-throughput;extreme
	ProduceProfile string `json:"produceProfile,omitempty"`
	// With true, the operator only reports the status.
	Paused bool `json:"paused,omitempty"`
	// Has no effect.
	ColumnarEnabled bool        `json:"columnarEnabled,omitempty"`
	VectorSearch    Unsupported `json:"vectorSearch,omitzero,omitempty"`
	SchemaRegistry  Unsupported `json:"schemaRegistry,omitzero,omitempty"`
}

// Port is a TCP port.
// +kubebuilder:validation:Minimum=1
// +kubebuilder:validation:Maximum=65535
type Port int32

// NameRef names an object in the same namespace.
type NameRef struct {
	Name string `json:"name"`
}

// Resources are those of each node's container.
type Resources struct {
	// As in a container.
	Requests corev1.ResourceList `json:"requests,omitempty"`
	// As in a container.
	Limits corev1.ResourceList `json:"limits,omitempty"`
}

// Storage describes each node's volume.
// +kubebuilder:validation:XValidation:rule="has(self.storageClass) == has(oldSelf.storageClass) && (!has(self.storageClass) || self.storageClass == oldSelf.storageClass)",message="only the size of volumes can change"
// +kubebuilder:validation:XValidation:rule="has(self.accessModes) == has(oldSelf.accessModes) && (!has(self.accessModes) || self.accessModes == oldSelf.accessModes)",message="only the size of volumes can change"
type Storage struct {
	// It can be lowered only as far as status.volumeSize.
	// +kubebuilder:default="50Gi"
	Size resource.Quantity `json:"size,omitempty"`
	// +kubebuilder:validation:MaxLength=253
	StorageClass string `json:"storageClass,omitempty"`
	// +kubebuilder:validation:MaxItems=3
	// +kubebuilder:validation:items:Enum=ReadWriteOnce;ReadWriteOncePod;ReadWriteMany
	AccessModes []string `json:"accessModes,omitempty"`
}

// Listener is a port for Kafka's clients.
type Listener struct {
	// +kubebuilder:validation:Pattern=`^[a-z][a-z0-9]{0,14}$`
	Name string `json:"name"`
	Port Port   `json:"port"`
	// A listener of the type ingress has no effect.
	// +kubebuilder:validation:Enum=internal;nodeport;loadbalancer;ingress
	// +kubebuilder:default=internal
	Type string `json:"type,omitempty"`
	TLS  bool   `json:"tls,omitempty"`
	// A Secret with tls.crt, tls.key and ca.crt. The default is tls.secret.
	TLSSecret string `json:"tlsSecret,omitempty"`
	// Whether clients log in. Without it, the spec needs insecure. One such listener turns ACLs on for all listeners.
	SASL bool `json:"sasl,omitempty"`
	// Pod n gets this node port plus n.
	NodePortBase Port `json:"nodePortBase,omitempty"`
	// The host that an external listener advertises. {n} stands for the pod's number.
	Host string `json:"host,omitempty"`
	// For the Services of an external listener.
	Annotations map[string]string `json:"annotations,omitempty"`
}

// TLS is the nodes' certificate.
type TLS struct {
	// A Secret with tls.crt, tls.key and ca.crt. A renewal needs no restart.
	Secret string `json:"secret"`
	// Whether nodes use this certificate between them, in place of keys that they draw. The default is true. In a running cluster, begin with false.
	BetweenNodes *bool `json:"betweenNodes,omitempty"`
}

// ObjectStore keeps old records and backups.
type ObjectStore struct {
	// +kubebuilder:validation:Enum=s3;gcs;azure;local
	Backend string `json:"backend"`
	// The bucket, Azure's container, or the local directory.
	Bucket   string `json:"bucket,omitempty"`
	Region   string `json:"region,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
	// A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID.
	CredentialsSecret string `json:"credentialsSecret,omitempty"`
}

// Variable is an environment variable of chronikd.
type Variable struct {
	Name            string     `json:"name"`
	Value           string     `json:"value,omitempty"`
	ValueFromSecret *SecretKey `json:"valueFromSecret,omitempty"`
}

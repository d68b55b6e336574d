package api

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ChronikCluster is a cluster of 3 to 128 nodes.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=ccl
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z][a-z0-9-]{0,39}$')",message="the name is part of host names: use a letter, then up to 39 letters, digits and dashes"
// +kubebuilder:validation:XValidation:rule="!quantity(string(self.spec.storage.size)).isLessThan(quantity(string(oldSelf.spec.storage.size))) || has(oldSelf.status) && has(oldSelf.status.volumeSize) && !quantity(string(self.spec.storage.size)).isLessThan(quantity(string(oldSelf.status.volumeSize)))",message="a volume cannot shrink: storage.size must be at least status.volumeSize"
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:printcolumn:name=Ready,type=integer,JSONPath=.status.readyNodes
// +kubebuilder:printcolumn:name=Desired,type=integer,JSONPath=.status.desiredNodes
// +kubebuilder:printcolumn:name=Leader,type=integer,JSONPath=.status.leaderNodeId
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=.status.phase
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=.metadata.creationTimestamp
type ChronikCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              ClusterSpec   `json:"spec"`
	Status            ClusterStatus `json:"status,omitzero,omitempty"`
}

// ClusterSpec has the settings of a cluster.
// +kubebuilder:validation:XValidation:rule="!has(self.replicationFactor) || self.replicationFactor <= self.replicas",message="replicationFactor exceeds replicas"
type ClusterSpec struct {
	NodeSpec `json:",inline"`
	// The number of nodes.
	// +kubebuilder:validation:Minimum=3
	// +kubebuilder:validation:Maximum=128
	// +kubebuilder:default=3
	Replicas int32 `json:"replicas,omitempty"`
	// The default for new topics.
	// +kubebuilder:validation:Minimum=1
	ReplicationFactor int32 `json:"replicationFactor,omitempty"`
	// The default of min.insync.replicas.
	// +kubebuilder:validation:Minimum=1
	MinInsyncReplicas int32 `json:"minInsyncReplicas,omitempty"`
	// The port for data between nodes.
	// +kubebuilder:default=9291
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="the ports between nodes cannot change"
	WalPort Port `json:"walPort,omitempty"`
	// The port for elections.
	// +kubebuilder:default=5001
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="the ports between nodes cannot change"
	RaftPort Port `json:"raftPort,omitempty"`
	// Whether nodes must run on different machines. The default is preferred.
	// +kubebuilder:validation:Enum=preferred;required
	AntiAffinity string `json:"antiAffinity,omitempty"`
	// The label that tells machines apart. The default is kubernetes.io/hostname.
	AntiAffinityTopologyKey string           `json:"antiAffinityTopologyKey,omitempty"`
	PodDisruptionBudget     DisruptionBudget `json:"podDisruptionBudget,omitzero,omitempty"`
	UpdateStrategy          UpdateStrategy   `json:"updateStrategy,omitzero,omitempty"`
	// With false, a node with an empty volume waits until a person lets it in.
	AutoRecover *bool `json:"autoRecover,omitempty"`
	// An image. Once all nodes run it, the cluster takes up its data format. There is no way back.
	FinalizeUpgrade string `json:"finalizeUpgrade,omitempty"`
}

// DisruptionBudget limits evictions.
type DisruptionBudget struct {
	// 0 forbids them. The default is 1, since three replicas tolerate no more.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1
	MaxUnavailable *int32 `json:"maxUnavailable,omitempty"`
}

// UpdateStrategy paces restarts.
type UpdateStrategy struct {
	// Has no effect: pods restart one at a time.
	MaxUnavailable int32 `json:"maxUnavailable,omitempty"`
	// How long the other pods must have been ready before a pod restarts. The default is 30, as DNS caches need.
	// +kubebuilder:validation:Minimum=0
	RestartDelaySecs *int32 `json:"restartDelaySecs,omitempty"`
}

// ClusterStatus is the state of the nodes.
type ClusterStatus struct {
	Status    `json:",inline"`
	ClusterID string `json:"clusterId,omitempty"`
	Replicas  int32  `json:"replicas,omitempty"`
	Selector  string `json:"selector,omitempty"`
	// +optional
	ReadyNodes       int32             `json:"readyNodes"`
	DesiredNodes     int32             `json:"desiredNodes,omitempty"`
	LeaderNodeID     int32             `json:"leaderNodeId,omitempty"`
	Nodes            []NodeStatus      `json:"nodes,omitempty"`
	Listeners        []ListenerStatus  `json:"listeners,omitempty"`
	PartitionSummary *PartitionSummary `json:"partitionSummary,omitempty"`
	// The size of the smallest volume. It stays below storage.size while a growth fails.
	VolumeSize *resource.Quantity `json:"volumeSize,omitempty"`
}

// NodeStatus describes a pod and its node.
type NodeStatus struct {
	NodeID  int32  `json:"nodeId"`
	PodName string `json:"podName"`
	Ready   bool   `json:"ready"`
	State   string `json:"state,omitempty"`
	Version string `json:"version,omitempty"`
}

// ListenerStatus has a listener's bootstrap address within Kubernetes.
type ListenerStatus struct {
	Name             string `json:"name"`
	BootstrapServers string `json:"bootstrapServers"`
}

// PartitionSummary counts partitions. It is missing while the metadata has no leader.
type PartitionSummary struct {
	Total           int32 `json:"total"`
	UnderReplicated int32 `json:"underReplicated"`
	Offline         int32 `json:"offline"`
}

// ChronikClusterList is a list of ChronikCluster.
// +kubebuilder:object:root=true
type ChronikClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ChronikCluster `json:"items"`
}

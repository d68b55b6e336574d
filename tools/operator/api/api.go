// Package api has the resources of the group chronik.io. The comments of their fields are shown by `kubectl explain`.
//
// +kubebuilder:object:generate=true
// +groupName=chronik.io
// +versionName=v1alpha1
package api

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// AddToScheme registers all kinds.
func AddToScheme(s *runtime.Scheme) {
	version := schema.GroupVersion{Group: "chronik.io", Version: "v1alpha1"}
	s.AddKnownTypes(version,
		&ChronikCluster{}, &ChronikClusterList{},
		&ChronikStandalone{}, &ChronikStandaloneList{},
		&ChronikTopic{}, &ChronikTopicList{},
		&ChronikUser{}, &ChronikUserList{},
		&ChronikAutoScaler{}, &ChronikAutoScalerList{})
	metav1.AddToGroupVersion(s, version)
}

// Status is the part of the status that all kinds have.
type Status struct {
	Phase              string `json:"phase,omitempty"`
	ObservedGeneration int64  `json:"observedGeneration,omitempty"`
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// SecretKey names one value of a Secret in the same namespace.
type SecretKey struct {
	// +kubebuilder:validation:Pattern=`^[a-z0-9.-]+$`
	Name string `json:"name"`
	// +kubebuilder:validation:Pattern=`^[\w.-]+$`
	Key string `json:"key"`
}

// ClusterRef names a cluster or a single node in the same namespace.
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="clusterRef cannot change; make a new resource"
type ClusterRef struct {
	Name string `json:"name"`
	// +kubebuilder:validation:Enum=ChronikCluster;ChronikStandalone
	// +kubebuilder:default=ChronikCluster
	Kind string `json:"kind,omitempty"`
}

// Unsupported settings are accepted, and have no effect.
// +kubebuilder:pruning:PreserveUnknownFields
type Unsupported struct {
	Enabled bool `json:"enabled,omitempty"`
}

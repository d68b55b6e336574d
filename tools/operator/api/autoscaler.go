package api

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ChronikAutoScaler has no effect. A ChronikCluster has the scale subresource instead.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=.status.phase
type ChronikAutoScaler struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              Unsupported `json:"spec"`
	Status            Status      `json:"status,omitzero,omitempty"`
}

// ChronikAutoScalerList is a list of ChronikAutoScaler.
// +kubebuilder:object:root=true
type ChronikAutoScalerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ChronikAutoScaler `json:"items"`
}

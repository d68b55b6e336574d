package api

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ChronikStandalone is a single node.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=csa
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z][a-z0-9-]{0,39}$')",message="the name is part of host names: use a letter, then up to 39 letters, digits and dashes"
// +kubebuilder:validation:XValidation:rule="!quantity(string(self.spec.storage.size)).isLessThan(quantity(string(oldSelf.spec.storage.size))) || has(oldSelf.status) && has(oldSelf.status.volumeSize) && !quantity(string(self.spec.storage.size)).isLessThan(quantity(string(oldSelf.status.volumeSize)))",message="a volume cannot shrink: storage.size must be at least status.volumeSize"
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=.status.phase
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=.metadata.creationTimestamp
type ChronikStandalone struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              StandaloneSpec `json:"spec"`
	Status            ClusterStatus  `json:"status,omitzero,omitempty"`
}

// StandaloneSpec has the settings of a single node.
type StandaloneSpec struct {
	NodeSpec `json:",inline"`
	// The port for clients, if there are no listeners. The default is 9092.
	KafkaPort Port `json:"kafkaPort,omitempty"`
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	ServiceType        string            `json:"serviceType,omitempty"`
	ServiceAnnotations map[string]string `json:"serviceAnnotations,omitempty"`
}

// ChronikStandaloneList is a list of ChronikStandalone.
// +kubebuilder:object:root=true
type ChronikStandaloneList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ChronikStandalone `json:"items"`
}

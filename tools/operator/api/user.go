package api

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ChronikUser is a user with its ACLs. The user has the resource's name.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=cuser
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name=ACLs,type=integer,JSONPath=.status.aclCount
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=.status.phase
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=.metadata.creationTimestamp
type ChronikUser struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              UserSpec   `json:"spec"`
	Status            UserStatus `json:"status,omitzero,omitempty"`
}

// UserSpec has the settings of a user.
type UserSpec struct {
	ClusterRef ClusterRef `json:"clusterRef"`
	// +kubebuilder:default={}
	Authentication Authentication `json:"authentication,omitzero,omitempty"`
	Authorization  Authorization  `json:"authorization,omitzero,omitempty"`
	SchemaRegistry Unsupported    `json:"schemaRegistry,omitzero,omitempty"`
}

// Authentication says how the user logs in.
type Authentication struct {
	// +kubebuilder:validation:Enum=sasl-scram-sha-256;sasl-scram-sha-512;sasl-plain
	// +kubebuilder:default=sasl-scram-sha-256
	Type string `json:"type,omitempty"`
	// The password. By default the operator makes one.
	PasswordSecret *SecretKey `json:"passwordSecret,omitempty"`
}

// Authorization lists all ACLs of the user. Others are deleted.
type Authorization struct {
	ACLs []ACL `json:"acls,omitempty"`
}

// ACL allows or denies operations on a resource, from any host.
type ACL struct {
	Resource ACLResource `json:"resource"`
	// +kubebuilder:validation:items:Enum=All;Read;Write;Create;Delete;Alter;Describe;ClusterAction;DescribeConfigs;AlterConfigs;IdempotentWrite
	Operations []string `json:"operations"`
	// +kubebuilder:validation:Enum=Allow;Deny
	// +kubebuilder:default=Allow
	Effect string `json:"effect,omitempty"`
}

// ACLResource is the subject of an ACL.
type ACLResource struct {
	// +kubebuilder:validation:Enum=topic;group;cluster;transactionalId
	Type string `json:"type"`
	// A name, a prefix, or * for all. The cluster needs none.
	Name string `json:"name,omitempty"`
	// +kubebuilder:validation:Enum=literal;prefixed
	// +kubebuilder:default=literal
	PatternType string `json:"patternType,omitempty"`
}

// UserStatus is the state of a user.
type UserStatus struct {
	Status   `json:",inline"`
	ACLCount int32 `json:"aclCount,omitempty"`
	// The Secret with all that a client needs to log in.
	CredentialsSecret string `json:"credentialsSecret,omitempty"`
	// The version of that Secret whose password the broker has.
	CredentialsVersion string `json:"credentialsVersion,omitempty"`
}

// ChronikUserList is a list of ChronikUser.
// +kubebuilder:object:root=true
type ChronikUserList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ChronikUser `json:"items"`
}

package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"chronik.example/operator/api"
)

// binding is one of Kafka's ACLs, without its principal.
type binding struct {
	resource   kmsg.ACLResourceType
	pattern    kmsg.ACLResourcePatternType
	name, host string
	operation  kmsg.ACLOperation
	permission kmsg.ACLPermissionType
}

// SyncACLs leaves the user with exactly these ACLs, and returns the number of their bindings.
func (k *Kafka) SyncACLs(ctx context.Context, user string, acls []api.ACL) (int, error) {
	principal := "User:" + user
	want, err := bindings(acls)
	if err != nil {
		return 0, err
	}
	have, err := k.describeACLs(ctx, principal)
	if err != nil {
		return 0, err
	}
	missing, stale := want.Difference(have), have.Difference(want)
	// In this order the user never has a right that both the old and the new ACLs refuse.
	for _, phase := range []struct {
		change     func(context.Context, string, binding) error
		bindings   sets.Set[binding]
		permission kmsg.ACLPermissionType
	}{
		{k.createACL, missing, kmsg.ACLPermissionTypeDeny},
		{k.createACL, missing, kmsg.ACLPermissionTypeAllow},
		{k.deleteACL, stale, kmsg.ACLPermissionTypeAllow},
		{k.deleteACL, stale, kmsg.ACLPermissionTypeDeny},
	} {
		for b := range phase.bindings {
			if b.permission != phase.permission {
				continue
			}
			if err := phase.change(ctx, principal, b); err != nil {
				return 0, err
			}
		}
	}
	return len(want), nil
}

func bindings(acls []api.ACL) (sets.Set[binding], error) {
	all := sets.New[binding]()
	for _, acl := range acls {
		for _, operation := range acl.Operations {
			b := binding{name: acl.Resource.Name, host: "*"}
			err := errors.Join(
				b.resource.UnmarshalText([]byte(acl.Resource.Type)),
				b.pattern.UnmarshalText([]byte(acl.Resource.PatternType)),
				b.operation.UnmarshalText([]byte(operation)),
				b.permission.UnmarshalText([]byte(acl.Effect)))
			if err != nil {
				return nil, err
			}
			if b.resource == kmsg.ACLResourceTypeCluster {
				b.name = "kafka-cluster"
			}
			all.Insert(b)
		}
	}
	return all, nil
}

func (k *Kafka) describeACLs(ctx context.Context, principal string) (sets.Set[binding], error) {
	request := kmsg.DescribeACLsRequest{
		Principal: &principal, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	response, err := request.RequestWith(ctx, k.client)
	if err != nil {
		return nil, err
	}
	all := sets.New[binding]()
	for _, r := range response.Resources {
		for _, acl := range r.ACLs {
			all.Insert(binding{r.ResourceType, r.ResourcePatternType, r.ResourceName, acl.Host, acl.Operation, acl.PermissionType})
		}
	}
	return all, codeError(response.ErrorCode, response.ErrorMessage)
}

func (k *Kafka) createACL(ctx context.Context, principal string, b binding) error {
	request := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		Principal: principal, ResourceType: b.resource, ResourcePatternType: b.pattern, ResourceName: b.name,
		Host: b.host, Operation: b.operation, PermissionType: b.permission,
	}}}
	response, err := request.RequestWith(ctx, k.client)
	if err != nil {
		return err
	}
	for _, result := range response.Results {
		err = errors.Join(err, codeError(result.ErrorCode, result.ErrorMessage))
	}
	return err
}

func (k *Kafka) deleteACL(ctx context.Context, principal string, b binding) error {
	request := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		Principal: &principal, ResourceType: b.resource, ResourcePatternType: b.pattern, ResourceName: &b.name,
		Host: &b.host, Operation: b.operation, PermissionType: b.permission,
	}}}
	response, err := request.RequestWith(ctx, k.client)
	if err != nil {
		return err
	}
	for _, result := range response.Results {
		err = errors.Join(err, codeError(result.ErrorCode, result.ErrorMessage))
	}
	return err
}

func codeError(code int16, message *string) error {
	return explained(kerr.ErrorForCode(code), ptr.Deref(message, ""))
}

package objects

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"chronik.example/operator/internal/chart"
)

// The label of the operator's objects, and the annotations of its pods.
const (
	ManagedBy          = "app.kubernetes.io/managed-by"
	RevisionAnnotation = "chronik.io/revision"
	AccessAnnotation   = "chronik.io/access"
)

// Labels are those of each object of the cluster.
func (c *Cluster) Labels() map[string]string {
	return map[string]string{"app": c.Name, ManagedBy: Operator}
}

// Render returns the StatefulSet with this many replicas, and the other objects.
func (c *Cluster) Render(from *chart.Chart, replicas int, lookup chart.Lookup) (set *unstructured.Unstructured, others []*unstructured.Unstructured, err error) {
	if err := c.check(); err != nil {
		return nil, nil, err
	}
	all, err := from.Render(c.Namespace, c.Name, c.values(replicas), lookup)
	if err != nil {
		return nil, nil, err
	}
	if c.Status.ClusterID != "" { // pods read it when they start
		all = append(all, &unstructured.Unstructured{Object: fields{
			"apiVersion": "v1", "kind": "ConfigMap", "metadata": fields{"name": c.Name + "-id"}, "data": fields{"id": c.Status.ClusterID},
		}})
	}
	for _, object := range all {
		object.SetNamespace(c.Namespace)
		object.SetLabels(labels.Merge(object.GetLabels(), c.Labels()))
		if err := c.adapt(object, lookup); err != nil {
			return nil, nil, err
		}
		if object.GetKind() == "StatefulSet" {
			set = object
		} else {
			others = append(others, object)
		}
	}
	return set, others, nil
}

func (c *Cluster) adapt(object *unstructured.Unstructured, lookup chart.Lookup) error {
	switch kind := object.GetKind(); {
	case kind == "StatefulSet":
		return c.adaptStatefulSet(object, lookup)
	case kind == "PodDisruptionBudget":
		return patchSpec(object, policyv1.PodDisruptionBudget{}, c.Spec.PodDisruptionBudget)
	case kind == "Service" && c.Single != nil && object.GetName() == c.Name:
		object.SetAnnotations(c.Single.ServiceAnnotations)
		return patchSpec(object, corev1.Service{}, withoutUnset(fields{"type": c.Single.ServiceType}))
	}
	return nil
}

func (c *Cluster) adaptStatefulSet(set *unstructured.Unstructured, lookup chart.Lookup) error {
	if c.Spec.Resources != nil { // not merged, since the chart's limit may be below the spec's request
		resources := asMap(c.Spec.Resources)
		resources["$patch"] = "replace"
		pod := fields{"containers": []fields{{"name": "chronik", "resources": resources}}}
		if err := patchSpec(set, appsv1.StatefulSet{}, fields{"template": fields{"spec": pod}}); err != nil {
			return err
		}
	}
	if err := patchSpec(set, appsv1.StatefulSet{}, withoutUnset(fields{"template": c.Spec.PodTemplate})); err != nil {
		return fmt.Errorf("podTemplate: %w", err)
	}
	own := fields{
		"updateStrategy": fields{"type": "OnDelete"},
		"template": fields{"metadata": fields{
			"labels":      c.Labels(),
			"annotations": fields{RevisionAnnotation: c.Revision(), AccessAnnotation: string(asJSON(c.access()))},
		}},
	}
	old, err := lookup("apps/v1", "StatefulSet", c.Namespace, c.Name)
	if err != nil {
		return err
	}
	if claims, found, _ := unstructured.NestedSlice(old, "spec", "volumeClaimTemplates"); found {
		own["volumeClaimTemplates"] = claims // they cannot change, so the claims themselves grow
	}
	return patchSpec(set, appsv1.StatefulSet{}, own)
}

// patchSpec applies a strategic merge patch to the spec. The type of schema says how lists merge.
func patchSpec(object *unstructured.Unstructured, schema, patch any) error {
	patched, err := strategicpatch.StrategicMergePatch(asJSON(object), asJSON(fields{"spec": patch}), schema)
	if err != nil {
		return err
	}
	return object.UnmarshalJSON(patched)
}

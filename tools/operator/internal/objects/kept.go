package objects

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
)

// The chart writes this annotation of the StatefulSet. A listener leaves it for good once it has a login or is insecure.
const keptAnnotation = "chronik.io/kept-anonymous"

// KeptAnonymous names the running listeners that may stay anonymous without spec.insecure.
// A StatefulSet without the annotation is older than that rule, and its variables show them. The chart's _listeners.tpl reads the same.
func KeptAnonymous(set *appsv1.StatefulSet) (names []string) {
	if recorded, found := set.Annotations[keptAnnotation]; found {
		return strings.FieldsFunc(recorded, isSeparator)
	}

	for _, container := range set.Spec.Template.Spec.Containers {
		for _, variable := range container.Env {
			if variable.Name != "CHRONIK_LISTENER_SECURITY_PROTOCOL_MAP" {
				continue
			}
			for entry := range strings.FieldsFuncSeq(strings.ToLower(variable.Value), isSeparator) {
				if name, protocol, _ := strings.Cut(entry, ":"); !strings.HasPrefix(protocol, "sasl_") {
					names = append(names, name)
				}
			}
		}
	}
	return names
}

func isSeparator(r rune) bool { return r == ',' || r == ' ' }

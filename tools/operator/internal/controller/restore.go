package controller

import (
	"context"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
)

// restoringAnnotation marks the first claim until a Job has filled it from the backup.
const restoringAnnotation = "chronik.io/restoring"

// restoring says whether the pods must wait for a restore. A restore takes the store away from all
// earlier nodes, so it begins only in a resource that has never had a pod, and only without claims.
func (p *pass) restoring() bool {
	if claim := p.nodes[0].claim; claim != nil {
		return p.Spec.RecoverFrom != "" && metav1.HasAnnotation(claim.ObjectMeta, restoringAnnotation) && p.neverRan()
	}
	return p.Spec.RecoverFrom != "" && p.claimCount() == 0 && p.neverRan()
}

func (p *pass) neverRan() bool {
	return p.Status.ClusterID == "" && (p.set == nil || *p.set.Spec.Replicas == 0)
}

// held gives the StatefulSet no pods during a restore.
func (p *pass) held(set *unstructured.Unstructured) *unstructured.Unstructured {
	if p.restoring() {
		set.Object["spec"].(map[string]any)["replicas"] = int64(0)
	}
	return set
}

// restore takes the next step: the claim, the Job, and the end of the mark.
func (p *pass) restore(ctx context.Context) error {
	claim := p.nodes[0].claim
	if claim == nil {
		claim = p.set.Spec.VolumeClaimTemplates[0].DeepCopy()
		claim.Namespace, claim.Name = p.Namespace, p.ClaimName(0)
		metav1.SetMetaDataAnnotation(&claim.ObjectMeta, restoringAnnotation, "true")
		return p.Create(ctx, claim)
	}
	job := &batchv1.Job{}
	found, err := p.find(ctx, p.Namespace, p.Name+"-restore", job)
	switch {
	case err != nil:
		return err
	case !found:
		return p.createRestoreJob(ctx)
	case !p.owns(job):
		return fmt.Errorf("the Job %s: %w", job.Name, errForeign)
	case job.Status.Succeeded > 0:
		if err := p.edit(ctx, claim, func() { delete(claim.Annotations, restoringAnnotation) }); err != nil {
			return err
		}
		return p.remove(ctx, job) // its pod would keep the claim from ever being deleted
	case job.Spec.BackoffLimit != nil && job.Status.Failed > *job.Spec.BackoffLimit:
		return fmt.Errorf("the restore has failed; read the log of the Job %s, and delete the Job to try again", job.Name)
	}
	return nil
}

// A new pod may get the store's keys late. A restore that was cut short can be run again.
const restoreRetries = 3

// The Job has the first node's options, credentials and volumes.
func (p *pass) createRestoreJob(ctx context.Context) error {
	template := p.set.Spec.Template.DeepCopy()
	delete(template.Labels, "app") // the Services select it
	pod := &template.Spec
	pod.RestartPolicy, pod.Hostname = corev1.RestartPolicyNever, p.PodName(0)
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: p.ClaimName(0)},
	}})
	pod.Containers = slices.DeleteFunc(pod.Containers, func(c corev1.Container) bool { return c.Name != "chronik" })
	container := &pod.Containers[0]
	container.Args = []string{"backup", "restore", p.Spec.RecoverFrom, "--yes"}
	container.StartupProbe, container.LivenessProbe, container.ReadinessProbe = nil, nil, nil
	job := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name + "-restore", Labels: p.Labels()},
		Spec:       batchv1.JobSpec{BackoffLimit: new(int32(restoreRetries)), Template: *template},
	}
	if err := controllerutil.SetControllerReference(p.Resource, job, p.Scheme()); err != nil {
		return err
	}
	return p.Create(ctx, job)
}

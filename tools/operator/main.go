// chronik-operator runs Chronik's clusters, topics and users in Kubernetes. See chronik-operator(7).
package main

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/chart"
	"chronik.example/operator/internal/controller"
	"chronik.example/operator/internal/objects"
)

var (
	chartDirectory = flag.String("chart", "/usr/share/chronik/chart", "the `directory` of the chart")
	namespace      = flag.String("namespace", "", "serve only this namespace")
	leaseNamespace = flag.String("lease-namespace", "", "elect one of several operators by a Lease in this namespace")
	resync         = flag.Duration("resync", 30*time.Second, "the time between two checks of a resource that needs no change")
	healthAddress  = flag.String("health-address", "0", "the address for /healthz; 0 for none")
	metricsAddress = flag.String("metrics-address", "0", "the address for /metrics; 0 for none")
)

func main() {
	flag.Parse()
	ctrl.SetLogger(logr.FromSlogHandler(slog.NewJSONHandler(os.Stderr, nil)))
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "chronik-operator:", err)
		os.Exit(1)
	}
}

func run() error {
	templates, err := chart.Load(*chartDirectory)
	if err != nil {
		return fmt.Errorf("--chart: %w", err)
	}
	server, err := ctrl.GetConfig()
	if err != nil {
		return err
	}
	api.AddToScheme(scheme.Scheme)
	manager, err := ctrl.NewManager(server, ctrl.Options{
		Cache:                         controller.CacheOptions(*namespace),
		NewClient:                     uncachedClient,
		Controller:                    config.Controller{MaxConcurrentReconciles: 4, ReconciliationTimeout: 2 * time.Minute},
		LeaderElection:                *leaseNamespace != "",
		LeaderElectionNamespace:       *leaseNamespace,
		LeaderElectionID:              objects.Operator,
		LeaderElectionReleaseOnCancel: true,
		HealthProbeBindAddress:        *healthAddress,
		Metrics:                       metrics.Options{BindAddress: *metricsAddress},
	})
	if err != nil {
		return err
	}
	if err := manager.AddHealthzCheck("ping", healthz.Ping); err != nil {
		return err
	}
	if err := controller.Add(manager, templates, *resync); err != nil {
		return err
	}
	return manager.Start(ctrl.SetupSignalHandler())
}

// A cache could show a pod as ready that the last step has deleted, and a second pod would follow it.
func uncachedClient(server *rest.Config, options client.Options) (client.Client, error) {
	options.Cache = nil
	return client.New(server, options)
}

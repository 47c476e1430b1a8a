// Command weir-controller runs weir as a Kubernetes Gateway. docs/gateway-api.md is its manual.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	_ "time/tzdata" // Quotas name time zones, and the image has none.

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"

	"weir/controller/internal/names"
	"weir/controller/internal/reconcile"
	"weir/internal/base/release"
)

var version = release.Version

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "weir-controller:", err)
		os.Exit(1)
	}
}

func run() error {
	var o reconcile.Options
	flag.StringVar(&o.Controller, "controller-name", names.DefaultController, "the controllerName of the GatewayClasses to serve")
	flag.StringVar(&o.Image, "image", "", "the gateways' image, which must have this version of weir (required)")
	flag.StringVar(&o.PullPolicy, "image-pull-policy", "IfNotPresent", "the gateways' imagePullPolicy")
	flag.StringVar(&o.DiscoveryRole, "discovery-role", "", "the ClusterRole that lets gateways watch EndpointSlices (required)")
	flag.StringVar(&o.ProbeAddress, "probe-address", ":8081", "the address for /healthz and /readyz")
	flag.StringVar(&o.MetricsAddress, "metrics-address", ":8080", "the address for /metrics")
	showVersion := flag.Bool("version", false, "print the version and exit")
	flag.Parse()
	if *showVersion {
		fmt.Println("weir-controller", version)
		return nil
	}
	if o.Image == "" || o.DiscoveryRole == "" {
		return errors.New("--image and --discovery-role are required; the chart deploy/helm/weir-controller sets them")
	}

	o.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	log.SetLogger(logr.FromSlogHandler(o.Log.Handler()))
	klog.SetSlogLogger(o.Log)
	cluster, err := config.GetConfig()
	if err != nil {
		return fmt.Errorf("find the cluster: %w", err)
	}
	o.Log.Info("starting", "version", version, "controller", o.Controller, "image", o.Image)
	return reconcile.Run(signals.SetupSignalHandler(), cluster, o)
}

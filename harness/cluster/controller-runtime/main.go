// Command controller-runtime runs a manager with leader election. It takes the flags of ../elector, and prints its event
// "started-leading". The manager chooses its own identity, which begins with the hostname.
package main

import (
	"flag"
	"fmt"
	"log"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

func main() {
	options := manager.Options{
		LeaderElection: true,
		LeaseDuration:  flag.Duration("lease-duration", 15*time.Second, "see client-go"),
		RenewDeadline:  flag.Duration("renew-deadline", 10*time.Second, "see client-go"),
		RetryPeriod:    flag.Duration("retry-period", 2*time.Second, "see client-go"),
		Metrics:        metrics.Options{BindAddress: "0"},
	}
	flag.StringVar(&options.LeaderElectionNamespace, "namespace", "default", "namespace of the Lease")
	flag.StringVar(&options.LeaderElectionID, "name", "", "name of the Lease")
	flag.BoolVar(&options.LeaderElectionReleaseOnCancel, "release-on-cancel", false, "see client-go")
	flag.String("identity", "", "ignored")
	flag.Parse()

	candidate, err := manager.New(config.GetConfigOrDie(), options)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-candidate.Elected()
		fmt.Printf(`{"type":"started-leading","unixNanoseconds":"%d","leader":""}`+"\n", time.Now().UnixNano())
	}()
	if err := candidate.Start(signals.SetupSignalHandler()); err != nil {
		log.Fatal(err)
	}
}

// Command elector-fleet runs many client-go candidates with the defaults of controller-runtime, each
// with its own connection. It prints its status as JSON for each line on stdin.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"sync"
	"time"

	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

const renewDeadline = 10 * time.Second

type fleet struct {
	mutex sync.Mutex
	// The number of leaders by Lease.
	leaders map[string]int
	lost    int
	// The number of connection attempts by candidate.
	connections []int
}

func main() {
	kubeconfig := flag.String("kubeconfig", "", "path of the kubeconfig")
	namespace := flag.String("namespace", "default", "namespace of the Leases")
	leases := flag.Int("leases", 1, "number of Leases")
	candidates := flag.Int("candidates", 1, "number of candidates of all Leases together")
	rampUp := flag.Duration("ramp-up", 0, "time over which the starts of the candidates are spread")
	flag.Parse()

	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	config.Timeout = renewDeadline / 2
	f := &fleet{leaders: map[string]int{}, connections: make([]int, *candidates)}
	for index := range *candidates {
		go f.campaign(*config, index, *namespace, fmt.Sprint("lease-", index%*leases))
		time.Sleep(*rampUp / time.Duration(*candidates))
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		f.locked(f.printStatus)
	}
}

func (f *fleet) locked(action func()) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	action()
}

func (f *fleet) printStatus() {
	working := 0
	for _, count := range f.leaders {
		if count > 0 {
			working++
		}
	}
	status := map[string]any{"working": working, "lost": f.lost, "connections": f.connections}
	_ = json.NewEncoder(os.Stdout).Encode(status)
}

// campaign runs one candidate, which campaigns again at once after a lost term.
func (f *fleet) campaign(config rest.Config, index int, namespace, name string) {
	// A custom dialer also keeps client-go from sharing one transport among the candidates.
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		f.locked(func() { f.connections[index]++ })
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	lock, err := resourcelock.New(resourcelock.LeasesResourceLock, namespace, name, nil,
		coordination.NewForConfigOrDie(&config),
		resourcelock.ResourceLockConfig{Identity: fmt.Sprint("candidate-", index)})
	if err != nil {
		log.Fatal(err)
	}
	for {
		leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
			Lock:          lock,
			LeaseDuration: 15 * time.Second,
			RenewDeadline: renewDeadline,
			RetryPeriod:   2 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { f.locked(func() { f.leaders[name]++ }) },
				OnStoppedLeading: func() { f.locked(func() { f.leaders[name]--; f.lost++ }) },
			},
		})
	}
}

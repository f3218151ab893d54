// Command bench compares a node with baselines that show what the machine itself can do: a bare fdatasync, a bare HTTP
// server that echoes POSTs, a bare hub over one shared log. The two sides of each comparison run alternately, in
// separate processes, for several rounds. The output shows medians, and the ratio with its minimum and maximum. bench
// does not judge the results, and fails only if a run itself fails. People are meant to read the numbers together with
// the load of the machine, which is printed beside them.
//
//	go run ./tests/bench [-rounds 5] [-seconds 3] [-only MEASURE,…] [-base COMMIT] [-peers] [-json FILE]
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/nexixai/agentos/tests/harness"
)

func main() {
	do := func() int {
		if err := run(); err != nil {
			fmt.Fprintln(os.Stderr, "bench: error:", err)
			return 1
		}
		return 0
	}
	if os.Getenv(envRole) == "" {
		os.Exit(harness.Guarded(do))
	}
	os.Exit(do())
}

// envRole is the environment variable that sets the role of this program's child processes, so that the flags remain for users.
const envRole = "AGENTOS_BENCH_ROLE"

func run() error {
	switch role := os.Getenv(envRole); role {
	case "":
	case "baseline":
		return baselineServer()
	case "baselinetls":
		return baselineTLS(proof{os.Args[1], os.Args[2], os.Args[3]})
	case "fdatasync":
		return baselineFile(os.Args[1])
	case "models":
		return serveUntilEOF(new(fakeModels).handler())
	case "proxy":
		return serveUntilEOF(bareProxy(os.Args[1]))
	case "load":
		return loadProcess()
	default:
		return fmt.Errorf("no such role: %q", role)
	}
	b := &bench{}
	flag.IntVar(&b.rounds, "rounds", 5, "rounds of each pair")
	flag.Float64Var(&b.seconds, "seconds", 3, "seconds of each load")
	flag.IntVar(&b.watchers, "watchers", 1000, "watchers of the fan-out")
	flag.IntVar(&b.idle, "idle", 4000, "idle streams to hold")
	flag.IntVar(&b.size, "size", agedRuns, "stored runs of the measure aged")
	flag.IntVar(&b.clients, "clients", 64, "clients of each cluster in the measure elections")
	flag.StringVar(&b.json, "json", "", "also write the figures to this file")
	flag.StringVar(&b.profile, "profile", "", "write a CPU profile of the node under 64 callers to this file")
	flag.StringVar(&b.only, "only", "", "take these measures only; tests/bench/README.md lists them")
	flag.StringVar(&b.base, "base", "", "compare the agent and gateway workloads with a build of this commit, or with "+baselineName)
	flag.BoolVar(&b.peers, "peers", false,
		"also measure Restate, DBOS, Portkey, LiteLLM, HAProxy and etcd; needs root, npm, Python and PostgreSQL")
	flag.StringVar(&b.cranfield, "cranfield", "", "directory of the Cranfield collection, for the measure ranking")
	flag.Parse()
	b.base = commitOf(b.base)
	b.peerDir, b.baseBinary = os.Getenv(envPeers), os.Getenv(envBase)
	stage := &harness.Stage{}
	defer stage.Close()
	b.stage = stage
	done := make(chan struct{})
	go func() { // Fatal ends only this goroutine
		defer close(done)
		b.all()
	}()
	if <-done; stage.Failed() {
		return errors.New("ended early")
	}
	return nil
}

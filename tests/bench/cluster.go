package main

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// leaderKills is how often the measure cluster kills each system's leader.
const leaderKills = 12

// clusterRows are one system's figures in the measure cluster, with a value for each round.
type clusterRows struct {
	name string
	trio trio

	formed, idle, written, killed, stopped []float64
}

// clusterBasics compares three members with etcd if -peers is set. It compares their idle CPU time and
// their small write also with -base.
func (b *bench) clusterBasics() {
	ours := &clusterRows{}
	systems := []*clusterRows{ours}
	if b.peerDir != "" {
		harness.Needs(b.stage, "etcd")
		systems = append(systems, &clusterRows{name: "etcd"})
	}

	for range b.rounds {
		for _, s := range systems {
			b.formTrio(s)
		}
	}

	all := systems
	if b.base != "" {
		base, _ := b.startNodeTrio(b.base, 0)
		all = append(all, &clusterRows{name: b.base, trio: base})
	}

	time.Sleep(b.duration(2)) // the work of the start ends
	for range b.rounds {
		b.idleCPU(all)
	}
	for range b.rounds {
		for _, s := range all {
			s.written = append(s.written, ms(b.smallWrite(s.trio)))
		}
	}

	for _, s := range systems {
		for range leaderKills {
			s.killed = append(s.killed, ms(b.pauseAfter(s.trio, syscall.SIGKILL)))
		}
		for range b.rounds {
			s.stopped = append(s.stopped, ms(b.pauseAfter(s.trio, syscall.SIGTERM)))
		}
	}

	b.addClusterRow("from the start to three voters", "ms", systems, func(s *clusterRows) []float64 { return s.formed })
	b.addClusterRow("no write after a kill of the leader", "ms", systems, func(s *clusterRows) []float64 { return s.killed })
	b.addClusterRow("no write after a stop of the leader", "ms", systems, func(s *clusterRows) []float64 { return s.stopped })
	b.addClusterRow("idle CPU time of three members", "ms/s", all, func(s *clusterRows) []float64 { return s.idle })
	b.addClusterRow("small write at a follower, p50", "ms", all, func(s *clusterRows) []float64 { return s.written })

	for _, s := range all {
		killAll(s.trio)
	}
}

// duration returns a multiple of -seconds.
func (b *bench) duration(times float64) time.Duration {
	return time.Duration(times * b.seconds * float64(time.Second))
}

// formTrio replaces a system's cluster by a new one.
func (b *bench) formTrio(s *clusterRows) {
	if s.trio != nil {
		killAll(s.trio)
	}

	var took time.Duration
	if s.name == "etcd" {
		s.trio, took = b.startEtcdTrio()
	} else {
		s.trio, took = b.startNodeTrio("", 0)
	}
	s.formed = append(s.formed, ms(took))
}

// idleCPU measures all systems at once, so that they meet the same noise.
func (b *bench) idleCPU(systems []*clusterRows) {
	begun := time.Now()
	before := make([]time.Duration, len(systems))
	for i, s := range systems {
		before[i] = b.usedCPU(s.trio.pids())
	}

	time.Sleep(b.duration(2))
	for i, s := range systems {
		used := b.usedCPU(s.trio.pids()) - before[i]
		s.idle = append(s.idle, ms(used)/time.Since(begun).Seconds())
	}
}

// smallWrite returns the median time of one client's writes through a follower.
func (b *bench) smallWrite(t trio) time.Duration {
	follower := (t.leader() + 1) % 3

	var took []time.Duration
	for range 100 {
		begun := time.Now()
		b.check(t.write(context.Background(), follower))
		took = append(took, time.Since(begun))
	}
	return median(took)
}

// pauseAfter ends the leader with a signal, and returns for how long a follower acknowledged no write.
// It then starts the member again.
func (b *bench) pauseAfter(t trio, signal syscall.Signal) time.Duration {
	leader := t.leader()
	writer := startSteadyWriter(t, (leader+1)%3)
	writer.await(b)
	time.Sleep(300 * time.Millisecond)

	t.end(leader, signal)
	writer.await(b)
	pause := writer.stop()

	t.restart(leader)
	return pause
}

// addClusterRow adds a figure of each system, and that of the first as a multiple of the others'.
func (b *bench) addClusterRow(name, unit string, systems []*clusterRows, of func(*clusterRows) []float64) {
	ours := of(systems[0])
	if len(systems) == 1 {
		b.table.add(name, unit, ours, nil, "")
	}

	for _, other := range systems[1:] {
		b.table.add(name+" ("+other.name+")", unit, of(other), nil, "")

		// The rounds of two systems aren't pairs, so each is compared with the other system's median.
		medians := slices.Repeat([]float64{middle(of(other))}, len(ours))
		b.table.add(name, unit, ours, medians, other.name)
	}
}

package membership_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// TestOperations draws joins, removals, slow links, backups, full and destroyed disks and restarts, whose
// effects last and overlap. Writes must succeed whenever a majority of the voters is healthy, every
// acknowledged write must be on two disks unless a removal has left one voter, and all members must end
// with the same hash.
//
// Requirements: N3, N7, Q3.
func TestOperations(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), form.Pick(8*time.Minute, 30*time.Minute)) {
		return
	}
	s := newOperated(t)
	stop := s.writeInBackground()
	defer stop()
	s.check(s.join())
	s.check(s.join())
	operations := []func() string{s.join, s.remove, s.slowLink, s.backUp, s.fillDisk, s.kill, s.restart, s.destroyDisk}
	for range form.Pick(1, 15) {
		s.chance.Shuffle(len(operations), func(i, j int) { operations[i], operations[j] = operations[j], operations[i] })
		moment := s.chance.IntN(len(operations))
		for i, operation := range operations {
			s.check(operation())
			if i == moment || form.Long() && !s.healthyMajority() {
				s.checkDisks()
			}
			for !s.healthyMajority() || s.chance.IntN(3) == 0 && len(s.faults) > 0 {
				s.check(s.mendOne())
			}
		}
	}
	for len(s.faults) > 0 {
		s.check(s.mendOne())
	}
	stop()
	s.checkEnd()
}

// operated is a cluster, and what has been done to its machines.
type operated struct {
	t       *testing.T
	chance  *rand.Rand
	network *harness.Network
	c       *harness.Cluster
	tenant  *harness.Tenant
	rootKey string
	disks   map[*harness.Node]harness.Disk
	faults  []machineFault
	// redundant says that the cluster has written with several voters since the last removal.
	redundant bool
	spare     *harness.Host // isolated, for copies of disks

	mu      sync.Mutex
	members []*harness.Node
	written []string // the paths of acknowledged writes
	serial  int
}

// machineFault makes a member unhealthy until mend is called.
type machineFault struct {
	node *harness.Node
	name string
	mend func()
}

func newOperated(t *testing.T) *operated {
	s := &operated{t: t, chance: seed.Rand(t), network: harness.NewNetwork(t, 0), disks: map[*harness.Node]harness.Disk{}}
	s.c = harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	s.spare = s.network.AddHost(t)
	s.spare.Isolate()
	first := s.addMachine()
	first.Launch(t)
	first.AwaitReady(t)
	s.rootKey = s.c.AdminKey(t)
	s.tenant = harness.NewTenant(t, s.c.Admin(t, 0), nil)
	clustertest.StoreFiles(t, s.tenant, 1) // a copy of the store then takes most of a minute on a slow link
	return s
}

func (s *operated) addMachine() *harness.Node {
	name := fmt.Sprintf("stk_n%d", len(s.c.Nodes)+1)
	disk := s.c.MountDisk(s.t, name, "256m")
	n := s.c.PlaceNode(s.network.AddHost(s.t), name, clustertest.SmallFloorFlag)
	s.disks[n] = disk
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = append(s.members, n)
	return n
}

func (s *operated) has(n *harness.Node, name string) bool {
	return slices.ContainsFunc(s.faults, func(f machineFault) bool { return f.node == n && (name == "" || f.name == name) })
}

func (s *operated) healthy() []*harness.Node {
	return slices.DeleteFunc(slices.Clone(s.members), func(n *harness.Node) bool { return s.has(n, "") })
}

func (s *operated) anyOf(nodes []*harness.Node) *harness.Node {
	return nodes[s.chance.IntN(len(nodes))]
}

// inject gives a member a fault, unless it has that one already.
func (s *operated) inject(n *harness.Node, name string, begin, mend func()) string {
	if !s.has(n, name) {
		begin()
		s.faults = append(s.faults, machineFault{n, name, mend})
	}
	return n.Name + " " + name
}

func (s *operated) mendOne() string {
	if len(s.faults) == 0 {
		return "nothing"
	}
	i := s.chance.IntN(len(s.faults))
	f := s.faults[i]
	s.faults = slices.Delete(s.faults, i, i+1)
	f.mend()
	return f.node.Name + " no longer " + f.name
}

func (s *operated) slowLink() string { return s.throttle(s.anyOf(s.members)) }

func (s *operated) throttle(n *harness.Node) string {
	return s.inject(n, "has a slow link", func() { n.Machine.Throttle("1mbit") }, n.Machine.Unthrottle)
}

func (s *operated) fillDisk() string {
	n := s.anyOf(s.members)
	return s.inject(n, "has a full disk", func() {
		s.disks[n].FillTo(s.t, clustertest.SmallFloor/2)
		// Until the node notices, it may become one of two voters. One that is starting may not say so.
		harness.Poll(3*time.Second, 50*time.Millisecond, func() bool {
			log := n.Output()
			return !n.Running() || strings.LastIndex(log, "space below the floor") > strings.LastIndex(log, "space above the floor")
		})
	}, func() { s.disks[n].Clear(s.t) })
}

func (s *operated) kill() string {
	n := s.anyOf(s.members)
	return s.inject(n, "is down", func() { n.Kill(s.t) }, func() { n.Launch(s.t) })
}

func (s *operated) restart() string {
	n := s.anyOf(s.healthy())
	n.Stop(s.t)
	n.Launch(s.t)
	return n.Name + " is restarted"
}

// join adds a member, over a slow link in half of the cases. Writes must go on, whoever has a vote afterwards.
func (s *operated) join() string {
	if len(s.members) > 5 {
		return s.remove()
	}
	n := s.addMachine()
	did := n.Name + " joins"
	if s.chance.IntN(2) == 0 {
		did += "; " + s.throttle(n)
	}
	n.Launch(s.t)
	s.await(did, func() bool {
		_, err := os.Stat(filepath.Join(n.DataDir, "trust", "node.crt"))
		return err == nil
	})
	s.await("a write after "+did, func() bool { return s.write(s.anyHealthy()) })
	return did
}

// remove asks for the removal of any member. The cluster may refuse, but must be able to write afterwards.
func (s *operated) remove() string {
	n := s.anyOf(s.members)
	others := slices.DeleteFunc(s.healthy(), func(o *harness.Node) bool { return o == n })
	if len(others) == 0 {
		return "nothing"
	}
	var a harness.Answer
	s.redundant = false
	s.await("the removal of "+n.Name, func() bool {
		a, _ = others[0].Client(s.rootKey).Try(s.t.Context(), "DELETE", "/v1/admin/cluster/members/"+n.Name, nil)
		return a.Status == 204 || a.Status == 409
	})
	if a.Status == 409 {
		return n.Name + " is not removed: " + a.Str("error.message")
	}
	s.mu.Lock()
	s.members = slices.DeleteFunc(s.members, func(o *harness.Node) bool { return o == n })
	s.mu.Unlock()
	s.faults = slices.DeleteFunc(s.faults, func(f machineFault) bool { return f.node == n })
	s.await("a write after the removal of "+n.Name, func() bool { return s.write(s.anyHealthy()) })
	if n.Running() {
		n.Kill(s.t)
	}
	return n.Name + " is removed"
}

func (s *operated) backUp() string {
	n := s.anyOf(s.healthy())
	s.await("a backup at "+n.Name, func() bool {
		a, _ := n.Client(s.rootKey).Try(s.t.Context(), "POST", "/v1/admin/backup", nil)
		return a.Status == 200 && len(a.Body) > 4<<20
	})
	return n.Name + " is backed up"
}

// anyHealthy returns a healthy member without using the seed, because the number of attempts varies.
func (s *operated) anyHealthy() *harness.Node {
	healthy := s.healthy()
	return healthy[rand.IntN(len(healthy))]
}

type clusterStatus struct {
	AppliedIndex uint64 `json:"applied_index"`
	Members      []struct {
		StackID      string `json:"stack_id"`
		Role, Status string
		Diverged     bool
	}
}

// newestStatus returns the cluster as the healthy member sees it that has applied the most.
func (s *operated) newestStatus() (newest clusterStatus) {
	for _, n := range s.healthy() {
		var body struct{ Cluster clusterStatus }
		s.await("the status at "+n.Name, func() bool {
			a, _ := n.Client(s.rootKey).Try(s.t.Context(), "GET", "/v1/admin/cluster", nil)
			// A joiner doesn't know the key before it has its copy.
			return a.Status == 401 || a.Status == 503 || a.Status == 200 && json.Unmarshal(a.Body, &body) == nil
		})
		if body.Cluster.AppliedIndex >= newest.AppliedIndex {
			newest = body.Cluster
		}
	}
	return newest
}

func (s *operated) healthyMajority() bool {
	voters, healthy := s.countVoters()
	return healthy > voters/2
}

func (s *operated) countVoters() (voters, healthy int) {
	for _, m := range s.newestStatus().Members {
		if m.Role != "voter" {
			continue
		}
		voters++
		if slices.ContainsFunc(s.healthy(), func(n *harness.Node) bool { return n.Name == m.StackID }) {
			healthy++
		}
	}
	return voters, healthy
}

// check requires that a write succeeds, unless a majority of the voters is unhealthy.
func (s *operated) check(did string) {
	s.t.Helper()
	s.t.Log(did)
	s.await("a write after: "+did, func() bool {
		voters, healthy := s.countVoters()
		if healthy <= voters/2 {
			return true
		}
		wrote := s.write(s.anyHealthy())
		if wrote && !s.redundant {
			voters, _ = s.countVoters() // now that a member is known to be current
			s.redundant = voters > 1 && s.write(s.anyHealthy())
		}
		return wrote
	})
}

func (s *operated) await(what string, done func() bool) {
	s.t.Helper()
	if harness.Poll(bound, 50*time.Millisecond, done) {
		return
	}
	for _, n := range s.members {
		log := n.Output()
		s.t.Logf("the log of %s (running: %t) ends:\n%s", n.Name, n.Running(), log[max(0, len(log)-2500):])
	}
	s.t.Fatalf("%s: not within %v", what, bound)
}

// write stores a new memory entry at n, and reports whether that was acknowledged.
func (s *operated) write(n *harness.Node) bool {
	s.mu.Lock()
	s.serial++
	path := fmt.Sprintf("/v1/memory/operations/k%d", s.serial)
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	at := n.Client(s.tenant.Key)
	defer at.Close()
	if a, _ := at.Try(ctx, "PUT", path, harness.JSON(`{"value":%q}`, path)); a.Status != 201 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = append(s.written, path)
	return true
}

// writeInBackground writes at all members, healthy or not, until stop is called.
func (s *operated) writeInBackground() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
				s.mu.Lock()
				n := s.members[rand.IntN(len(s.members))]
				s.mu.Unlock()
				s.write(n)
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// checkEnd requires that all members catch up, agree, and have every acknowledged write.
func (s *operated) checkEnd() {
	t := s.t
	for _, n := range s.members {
		n.AwaitReady(t)
	}
	s.c.AwaitVoters(t, []int{1: 1, 2: 2, 3: 3, 4: 3, 5: 5, 6: 5}[len(s.members)])
	s.c.Equal(t)
	status := s.newestStatus()
	for _, m := range status.Members {
		if m.Status != "alive" || m.Diverged || len(status.Members) != len(s.members) {
			t.Errorf("%s is %s (diverged: %t), and one of %d members", m.StackID, m.Status, m.Diverged, len(status.Members))
		}
	}
	at := s.members[len(s.members)-1].Client(s.tenant.Key)
	for _, path := range s.written {
		if a := at.Do(t, "GET", path, nil); a.Status != 200 || !strings.Contains(string(a.Body), path) {
			t.Fatalf("the acknowledged write %s is lost: %d %s", path, a.Status, a.Body)
		}
	}
	t.Logf("%d members have all %d acknowledged writes", len(s.members), len(s.written))
}

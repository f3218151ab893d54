package replica_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// process controls a member process.
type process struct {
	id, folder string
	round      int
	all        *ledger

	cmd     *exec.Cmd
	in      io.WriteCloser
	answers chan string
	ended   chan struct{} // closed at the end of its output
}

func (p *process) mustStart(t *testing.T, init bool) {
	t.Helper()
	p.round++
	env := []string{"ID=" + p.id, "FOLDER=" + p.folder, fmt.Sprint("ROUND=", p.round)}
	if init {
		env = append(env, "INIT=1")
	}
	p.cmd = child(t, "member", env...)
	in, err := p.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	answers, ended := make(chan string, 1), make(chan struct{})
	p.in, p.answers, p.ended = in, answers, ended
	go func() {
		defer close(ended)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if key, ok := strings.CutPrefix(lines.Text(), "+"); ok {
				p.all.add(key)
			} else {
				answers <- lines.Text()[1:]
			}
		}
	}()
}

// ask sends one command line and returns the response.
func (p *process) ask(ctx context.Context, line string) (string, error) {
	if _, err := io.WriteString(p.in, line+"\n"); err != nil {
		return "", err
	}
	select {
	case answer := <-p.answers:
		if text, ok := strings.CutPrefix(answer, "error "); ok {
			return "", errors.New(text)
		}
		return answer, nil
	case <-p.ended:
		return "", errors.New("the process has ended")
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// mustAsk repeats ask until it succeeds.
func (p *process) mustAsk(t *testing.T, line string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	for {
		answer, err := p.ask(ctx, line)
		if err == nil {
			return answer
		}
		select {
		case <-p.ended:
			t.Fatalf("%s ended, asked to %s", p.id, line)
		case <-ctx.Done():
			t.Fatalf("%s, asked to %s: %v", p.id, line, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// kill kills the process and waits for its end. It simulates a power failure, except that unsynced writes survive.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.ended
	_ = p.cmd.Wait()
}

// signal sends SIGSTOP or SIGCONT to the process.
func (p *process) signal(sig syscall.Signal) { _ = p.cmd.Process.Signal(sig) }

// trio is a cluster of three member processes, and the keys that they acknowledged.
type trio struct {
	all     ledger
	members []*process
}

func mustTrio(t *testing.T) *trio {
	t.Helper()
	folder, err := os.MkdirTemp("", "trio") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	c := &trio{}
	t.Cleanup(func() {
		for _, p := range c.members {
			p.kill()
		}
		_ = os.RemoveAll(folder)
	})
	for i := range 3 {
		p := &process{id: fmt.Sprint("n", i), folder: folder, all: &c.all}
		p.mustStart(t, i == 0)
		c.members = append(c.members, p)
	}
	c.members[0].mustAsk(t, "ready")
	for _, p := range c.members[1:] {
		c.mustAdd(t, p)
	}
	for _, p := range c.members {
		p.mustAsk(t, "ready")
		p.mustAsk(t, "load")
	}
	return c
}

// mustAdd makes p a voter. It asks all members in turn, because the leader may change at any time.
func (c *trio) mustAdd(t *testing.T, p *process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	for i := 0; ; i++ {
		_, err := c.members[i%3].ask(ctx, "add "+p.id+" "+filepath.Join(p.folder, p.id+".raft"))
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("adding %s: %v", p.id, err)
		}
		<-time.After(pollEvery)
	}
}

// mustProgress waits until n more commands have been acknowledged.
func (c *trio) mustProgress(t *testing.T, n int) {
	t.Helper()
	want := c.all.size() + n
	for deadline := time.Now().Add(90 * time.Second); c.all.size() < want; {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d commands were acknowledged", c.all.size(), want)
		}
		<-time.After(5 * time.Millisecond)
	}
}

// leader returns the process that reports to be the leader, or nil.
func (c *trio) leader(t *testing.T) *process {
	for _, p := range c.members {
		if p.mustAsk(t, "role") == string(storage.Leader) {
			return p
		}
	}
	return nil
}

// harm causes one random fault and repairs it.
func (c *trio) harm(t *testing.T, rng *rand.Rand) string {
	victim := c.members[rng.IntN(3)]
	if leader := c.leader(t); leader != nil && rng.IntN(2) == 0 {
		victim = leader
	}
	dies := []*process{victim}
	switch what := rng.IntN(6); what {
	case 0: // all at once
		dies = c.members
	case 1: // a quorum
		dies = []*process{victim, c.members[(int(victim.id[1]-'0')+1)%3]}
	case 2: // suspended for longer than an election takes
		victim.signal(syscall.SIGSTOP)
		<-time.After(time.Duration(500+rng.IntN(1000)) * time.Millisecond)
		victim.signal(syscall.SIGCONT)
		return victim.id + " was stopped for a while"
	}
	ids := ""
	for _, p := range dies {
		p.kill()
		ids += " " + p.id
	}
	<-time.After(time.Duration(rng.IntN(500)) * time.Millisecond) // the others may or may not elect a leader
	for _, p := range dies {
		p.mustStart(t, false)
	}
	for _, p := range dies {
		p.mustAsk(t, "load")
	}
	return "killed:" + ids
}

// mustAgree stops the load and waits until all members are at the same index. Their views must be equal.
func (c *trio) mustAgree(t *testing.T) {
	t.Helper()
	for _, p := range c.members {
		p.mustAsk(t, "stop")
	}
	for _, p := range c.members {
		p.mustAsk(t, "ready")
	}
	views := make([]string, 3)
	for deadline := time.Now().Add(60 * time.Second); ; {
		at := make(map[string]bool)
		for i, p := range c.members {
			views[i] = p.mustAsk(t, "view")
			index, _, _ := strings.Cut(views[i], " ")
			at[index] = true
		}
		if len(at) == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the members stand at different entries: %q", views)
		}
	}
	if views[0] != views[1] || views[1] != views[2] {
		t.Errorf("the members differ (index, state, running): %q", views)
	}
}

// TestCluster_Kill kills and suspends one, two or all of three processes at random moments under load, with tiny write buffers
// and a truncation of the log every 80 ms. Every replica must contain each acknowledged command exactly once, and the replicas
// must be equal.
// Requirements: N3, Q3.
func TestCluster_Kill(t *testing.T) {
	t.Parallel()
	rounds := form.Pick(2, 80)
	rng := seed.Rand(t)
	c := mustTrio(t)
	for round := range rounds {
		c.mustProgress(t, 60)
		<-time.After(time.Duration(rng.IntN(300)) * time.Millisecond) // random moment
		what := c.harm(t, rng)
		t.Logf("round %d: %s; %d acknowledged", round, what, c.all.size())
	}
	c.mustProgress(t, 60)
	c.mustAgree(t)
	acked := c.all.copy()
	for _, p := range c.members {
		p.mustAsk(t, "quit")
		<-p.ended
		_ = p.cmd.Wait()
		reg := storage.NewRegistry()
		s, err := replica.Open(replica.Options{Dir: filepath.Join(p.folder, p.id), ServerID: p.id, ClusterID: "test", Registry: reg, DiskFloorBytes: -1})
		if err != nil {
			t.Fatal(err)
		}
		total, keys := mustCountAt(t, s, storage.Stale)
		if gone := missing(acked, keys); len(gone) > 0 {
			t.Errorf("%s lacks %d of %d that were acknowledged: %q", p.id, len(gone), len(acked), gone)
		}
		t.Logf("%s: %d acknowledged, %d in all", p.id, len(acked), total)
		mustClose(t, s)
	}
}

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// injected matches the first injected fault in strace's output, and extracts its time and the affected call.
var injected = regexp.MustCompile(`(?m)^(?:\[?(?:pid )?\s*\d+\]?\s+)?(\d+\.\d+) (\w+\(\d+<[^>]*>).*\(INJECTED\)`)

// syncFault is a sync that fails: the n-th one of a thread. Depending on where, it counts all files since the node's
// start ("start"), or only those of the log ("log") or the state ("state") from a moment under load.
type syncFault struct {
	where string
	n     int
}

func syncFaults() []syncFault {
	if !form.Long() {
		return []syncFault{{"start", 4}, {"log", 2}, {"state", 1}}
	}
	var all []syncFault
	for n := range 10 {
		// The state is synced rarely and by any thread, so it is always the next sync that fails. Only the moment differs.
		all = append(all, syncFault{"start", n + 1}, syncFault{"log", n + 1}, syncFault{"state", 1})
	}
	return all
}

// TestDisk_SyncFails makes a sync fail. The process must exit, acknowledge nothing after the failure, restart cleanly,
// and still have everything it acknowledged before.
//
// Requirements: Q3.
func TestDisk_SyncFails(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "strace")
	chance := seeded(t)
	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	argv, env := d.CommandLine(t)
	known := map[string]ended{}
	var starter harness.Starter
	for round, f := range syncFaults() {
		ctx, cancel := context.WithCancel(context.Background())
		l := &load{tenant: tn, texts: mixed, prefix: fmt.Sprintf("eio%d", round)}
		trace := filepath.Join(t.TempDir(), "trace")
		strace := []string{
			"strace", "-f", "-y", "-ttt", "-o", trace, "-e", "trace=fsync,fdatasync,sync_file_range", "-e", "signal=none",
			"-e", fmt.Sprintf("inject=fsync,fdatasync:error=EIO:when=%d", f.n),
			"-e", "status=failed", // one line per call, even if the calls of two threads overlap
		}
		moment := make(chan struct{})
		threshold := 20 + chance.IntN(400)
		l.onAck = func(n int) {
			if n == threshold {
				close(moment)
			}
		}
		var p *harness.Process
		pid := d.Pid()
		if f.where == "start" {
			d.Kill(t)
			p = starter.Launch(t, d.Dir, env, append(strace, argv...))
			pid = p.Pid()
		}
		over := make(chan struct{})
		go func() {
			defer close(over)
			for ctx.Err() == nil && harness.Alive(pid) { // the node may still be starting, or exit before it is ready
				l.run(ctx, t, 8)
			}
		}()
		if f.where != "start" {
			await(t, moment, "load")
			p = starter.Launch(t, d.Dir, nil, append(append(strace, paths(d.Node().DataDir, f.where)...), "-p", strconv.Itoa(pid)))
		}
		code := p.Wait(t, 2*bound) // strace exits with the node, and with its exit code if it started the node
		if f.where == "start" && code == 0 {
			t.Error("the process ended with exit code 0")
		}
		if err := harness.AwaitExit(pid, bound); err != nil {
			t.Fatal(err)
		}
		cancel()
		await(t, over, "the end of the load")
		what, late := judge(t, trace, p, l)
		t.Logf("%s, n=%d: %s failed, %d acknowledged before", f.where, f.n, what, l.acks-late)
		if !strings.Contains(p.Output()+d.Log(), filepath.Base(what)) {
			t.Errorf("the node ended and did not name %s:\n%s", what, p.Output())
		}
		if strings.Contains(p.Output(), "panic: ") {
			t.Errorf("the node panicked:\n%s", p.Output())
		}
		d.Up(t)
		tn.Client = d.Client(tn.Key)
		l.settle(t)
		l.finish(t, known)
		if t.Failed() {
			return
		}
	}
	must(t, once(known))
	must(t, slots(tn, slotLimit))
}

// judge returns the sync that failed, and how many runs were acknowledged after it.
func judge(t *testing.T, trace string, p *harness.Process, l *load) (what string, late int) {
	t.Helper()
	text, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	m := injected.FindStringSubmatch(string(text))
	if m == nil {
		t.Fatalf("no fault was injected; the process printed:\n%s", p.Output())
	}
	at := seconds(t, m[1])
	for _, o := range l.ops {
		// A stalled test reads an earlier response late, so the short form judges only later requests.
		when := form.Pick(o.sent, o.at)
		if o.runID != "" && when.After(at.Add(250*time.Millisecond)) {
			late++
		}
	}
	if late > 0 {
		t.Errorf("%d creates were acknowledged after the disk had failed", late)
	}
	call, path, _ := strings.Cut(m[2], "<")
	name, _, _ := strings.Cut(call, "(")
	return name + " of " + filepath.Base(filepath.Dir(path)) + "/" + strings.TrimSuffix(filepath.Base(path), ">"), late
}

// paths returns the strace options that select the files of the log or the state, including future ones.
func paths(data, where string) []string {
	dir := filepath.Join(data, "store", "log")
	if where == "state" {
		states, _ := filepath.Glob(filepath.Join(data, "store", "st", "state-*"))
		dir = states[len(states)-1]
	}
	args, newest := []string{"-P", dir}, 0
	present, _ := os.ReadDir(dir)
	for _, e := range present {
		if n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(e.Name(), "MANIFEST-"), filepath.Ext(e.Name()))); err == nil {
			newest = max(newest, n)
		}
	}
	for n := max(0, newest-100); n < newest+200; n++ {
		for _, form := range []string{"%06d.log", "%06d.sst", "MANIFEST-%06d"} {
			args = append(args, "-P", filepath.Join(dir, fmt.Sprintf(form, n)))
		}
	}
	return args
}

func seconds(t *testing.T, s string) time.Time {
	t.Helper()
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		t.Fatal(err)
	}
	return time.UnixMicro(int64(f * 1e6))
}

// TestDisk_Full checks that on a full disk writes are refused with the reason while reads continue, and that writes work
// again once there is space.
//
// Requirements: Q3.
func TestDisk_Full(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), time.Duration(form.Pick(4, 12))*time.Minute) {
		return
	}
	size, env := "256m", []string{"AGENTOS_DISK_FLOOR=64MiB"}
	if form.Long() {
		size, env = "1g", nil
	}
	d := harness.NewDeployment(t, suite.Binary(t), env...)
	harness.MountMemory(t, d.StateDir, size)
	d.Up(t)
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	done, _ := tn.Complete(t, "before", nil)
	known := map[string]ended{}
	for round := range form.Pick(1, 3) {
		l := &load{tenant: tn, texts: mixed, prefix: fmt.Sprintf("full%d", round)}
		fullDisk(t, d, l, done.Str("run.run_id"))
		l.settle(t)
		l.finish(t, known)
		d.Kill(t)
		d.Up(t)
		tn.Client = d.Client(tn.Key)
		l.finish(t, known)
	}
	must(t, once(known))
	must(t, slots(tn, slotLimit))
}

// fullDisk fills the disk under load, checks the node's behaviour, and frees the space again. run must have ended before.
func fullDisk(t *testing.T, d *harness.Deployment, l *load, run string) {
	t.Helper()
	tn := l.tenant
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan struct{})
	busy := make(chan struct{})
	l.onAck = func(n int) {
		if n == 50 {
			close(busy)
		}
	}
	go func() {
		defer close(over)
		l.run(ctx, t, 8)
	}()
	defer func() {
		cancel()
		<-over
	}()
	await(t, busy, "load")
	ballast := filepath.Join(d.StateDir, "ballast")
	fill(t, ballast)
	refusal := tn.Do(t, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("full", nil))
	if err := refusal.CheckError(503, "dependency_unavailable"); err != nil {
		t.Error(err)
	}
	if got := refusal.Str("error.details.service"); got != "disk" {
		t.Errorf("details.service %q: %s", got, refusal.Body)
	}
	// Reads continue. The long form lasts long enough for the node's periodic tasks to run.
	for begun := time.Now(); time.Since(begun) < time.Duration(form.Pick(1, 40))*time.Second; {
		tn.Want(t, 200, "GET", "/v1/runs/"+run, nil)
		tn.Want(t, 200, "GET", "/v1/runs", nil)
		tn.Journal(t, run)
		a := tn.Do(t, "GET", "/readyz", nil)
		if says := a.Str("dependencies.disk"); a.Status != 503 || says == "ok" {
			t.Errorf("readyz on a full disk: %d %s", a.Status, a.Body)
		}
		pause(50 * time.Millisecond)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	before := l.acknowledged()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return tn.Do(t, "GET", "/readyz", nil).Status == 200 && l.acknowledged() > before }) {
		t.Fatalf("no work is taken after there is room again; the node's log ends:\n%s", d.Log())
	}
}

// fill writes to path until its file system is full, at about the speed of a fast disk.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); ; {
		if _, err := f.Write(block); err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
			return
		}
		pause(time.Millisecond)
	}
}

func pause(d time.Duration) {
	timer := time.NewTimer(d)
	<-timer.C
}

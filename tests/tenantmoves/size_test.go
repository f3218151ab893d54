package tenantmoves_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// importMemory starts an import of an export's memory.
func (n *tenant) importMemory(t *testing.T, dir string) *harness.Process {
	t.Helper()
	argv := []string{n.site.binary, "tenants", "import", n.ID, "--from", dir, "--only", "memory"}
	return starter.Launch(t, n.dir, n.environment(t, n.Key), argv)
}

// through makes the tenant's commands call its node through a proxy. intercept reports whether it has
// answered a request itself.
func (n *tenant) through(t *testing.T, intercept func(http.ResponseWriter, *http.Request) bool) {
	t.Helper()
	target, err := url.Parse(n.site.url)
	if err != nil {
		t.Fatal(err)
	}

	forward := harness.ReverseProxy(func(r *httputil.ProxyRequest) { r.SetURL(target) })
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)

	behind := *n.site
	behind.url = proxy.URL
	n.site = &behind
}

// After the command and then the leader are killed, a repeat completes the import, and a further repeat
// writes nothing.
func TestImport_Kills(t *testing.T) {
	t.Parallel()
	total := form.Pick(600, 100_000)
	dir := handmade(t, map[string]string{"memory.jsonl": passages(total)})

	cluster := harness.NewCluster(t, suite.Binary(t), &starter, 3, form.Pick("--timing=fast", "--timing=standard"))
	follower := cluster.Follower(t)
	at := &site{binary: suite.Binary(t), url: follower.URL(), root: follower.Client(cluster.AdminKey(t))}
	n := at.newTenant(t, `"quotas":{"storage":{"max_memory_bytes":null}}`)

	// The proxy holds the command at a certain value, so that each kill hits it on any machine.
	reached, proceed := make(chan struct{}), make(chan struct{})
	var first, second sync.Once
	hold := func() {
		reached <- struct{}{}
		<-proceed
	}
	n.through(t, func(_ http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))

		switch sent := r.URL.Path + string(body); {
		case !isWrite(r):
		case strings.Contains(sent, fmt.Sprintf("p%07d", total/3)):
			first.Do(hold)
		case strings.Contains(sent, fmt.Sprintf("p%07d", total/3*2)):
			second.Do(hold)
		}
		return false
	})
	await := func(command *harness.Process) {
		select {
		case <-reached:
		case <-command.Done():
			t.Fatalf("the command ended early: %s", command.Output())
		}
	}

	command := n.importMemory(t, dir)
	await(command)
	command.Signal(t, syscall.SIGKILL)
	command.Wait(t, bound)
	proceed <- struct{}{}

	command = n.importMemory(t, dir)
	await(command)
	leader := cluster.Leader(t)
	leader.Kill(t)
	proceed <- struct{}{}
	if leader == follower { // it has won an election since
		leader.Launch(t)
	}
	t.Logf("the import whose leader was killed exited with %d: %s", command.Wait(t, 20*bound), command.Output())

	n.importFrom(t, dir, 0, "--only", "memory")
	wantEqual(t, "the values", countValues(t, n.Client, "manual"), total)
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 0, "--only", "memory", "--overwrite").says(fmt.Sprintf("memory 0 0 %d 0 0", total))
	})
}

// An import of 100,000 passages stays below 100 MiB, and takes at most twelve times as long as one of
// 10,000. Each size gets a new node.
func TestImport_Size(t *testing.T) {
	form.RequireLong(t)

	measure := func(count int) (took time.Duration) {
		dir := handmade(t, map[string]string{"memory.jsonl": passages(count)})
		cluster := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--timing=standard")
		defer cluster.Nodes[0].Kill(t)
		n := siteOf(t, suite.Binary(t), cluster).newTenant(t, `"quotas":{"storage":{"max_memory_bytes":null}}`)
		n.env = []string{"GOGC=", "GOMEMLIMIT="}

		began := time.Now()
		command := n.importMemory(t, dir)
		var peak int64
		harness.Poll(20*bound, 20*time.Millisecond, func() bool {
			now, err := harness.PeakRSS(command.Pid())
			peak = max(peak, now)
			return err != nil
		})
		code := command.Wait(t, bound)
		took = time.Since(began)

		t.Logf("%d passages: %v, at most %d MiB", count, took, peak>>20)
		if code != 0 || peak == 0 || peak >= 100<<20 {
			t.Errorf("got the exit code %d and %d bytes of memory, want 0 and less than 100 MiB: %s", code, peak, command.Output())
		}
		wantEqual(t, "the values", countValues(t, n.Client, "manual"), count)
		return took
	}

	small := measure(10_000)
	if large := measure(100_000); large > 12*small {
		t.Errorf("ten times the records took %.1f times as long, want at most 12", float64(large)/float64(small))
	}
}

// An import into a namespace with gaps over several pages reads no value that is missing, because the
// audit log would record that as a refusal.
func TestImport_Gaps(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	lines := slices.Collect(strings.Lines(passages(160)))

	var some []string
	for i, line := range lines {
		if i%4 != 0 {
			some = append(some, line)
		}
	}
	importLines := func(lines []string) result {
		return n.importFrom(t, handmade(t, map[string]string{"memory.jsonl": strings.Join(lines, "")}), 0, "--only", "memory")
	}
	importLines(some)

	var gets atomic.Int64
	n.through(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/v1/memory/manual/") {
			gets.Add(1)
		}
		return false
	})
	importLines(lines).says("memory 40 0 120 0 0")
	wantEqual(t, "the values that were read", gets.Load(), int64(120))

	unsorted := slices.Collect(strings.Lines(passages(163)))
	slices.Reverse(unsorted)
	importLines(unsorted).says("memory 3 0 160 0 0")
}

// A write that is refused with Retry-After is repeated, and no earlier than that.
func TestImport_RetryAfter(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	alone := strings.Replace(passages(1), `"manual"`, `"notes"`, 1) // a single value takes a put, and several a batch
	dir := handmade(t, map[string]string{"memory.jsonl": passages(2) + alone})

	var refusedAt sync.Map
	n.through(t, func(w http.ResponseWriter, r *http.Request) bool {
		if !isWrite(r) {
			return false
		}
		if r.Method == http.MethodPut {
			wantEqual(t, "If-None-Match", r.Header.Get("If-None-Match"), "*")
		}

		if at, repeated := refusedAt.LoadOrStore(r.URL.Path, time.Now()); repeated {
			if waited := time.Since(at.(time.Time)); waited < time.Second {
				t.Errorf("%s was repeated after %v, want at least a second", r.URL.Path, waited)
			}
			return false
		}

		status, code := http.StatusTooManyRequests, "rate_limited"
		if r.Method == http.MethodPut {
			status, code = http.StatusServiceUnavailable, "dependency_unavailable"
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"code":%q,"message":"Not now.","retryable":true}}`, code)
		return true
	})

	n.importFrom(t, dir, 0, "--only", "memory").says("memory 3 0 0 0 0").omits("\r")
}

// On a terminal, the command shows its progress.
func TestImport_Progress(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	dir := handmade(t, map[string]string{"memory.jsonl": passages(20)})

	command := exec.CommandContext(t.Context(), n.site.binary, "tenants", "import", n.ID, "--from", dir, "--only", "memory")
	command.Env = append(append(os.Environ(), "TERM=xterm"), n.environment(t, n.Key)...)
	screen, err := pty.StartWithSize(command, &pty.Winsize{Rows: 50, Cols: 80})
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()

	shown, _ := io.ReadAll(screen) // it ends with EIO, when the process has closed its side
	if err := command.Wait(); err != nil || !strings.Contains(string(shown), "] 1/20 memory/manual") {
		t.Errorf("got %v and %q on the terminal, want success and a progress bar", err, shown)
	}
}

// isWrite reports whether a request writes one record, or a batch of values.
func isWrite(r *http.Request) bool {
	return r.Method == http.MethodPut || strings.HasSuffix(r.URL.Path, ":batch")
}

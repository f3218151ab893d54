package program_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker/program"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// Each run has a process of its own, which ends with the run. A run that has lost its process, by a
// crash or at the limit, gets a new one and is told.
func TestServer_Call_processPerRun(t *testing.T) {
	t.Setenv(growing, "1")
	t.Setenv("GORACE", "atexit_sleep_ms=0") // otherwise each process takes a second to end
	s, err := program.Start(t.Context(), program.Options{Command: []string{os.Args[0]}, MaxSessions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	pidOf := func(runID string, wantLost bool) int {
		t.Helper()
		result, err := s.Call(t.Context(), client.FetchedCall{RunID: runID, Name: "pid", Input: json.RawMessage(`{}`)})
		pid, _ := strconv.Atoi(string(result.Output))
		if err != nil || pid <= 0 || result.SessionLost != wantLost {
			t.Fatalf("%s: %+v, %v", runID, result, err)
		}
		return pid
	}
	awaitExit := func(pid int) {
		t.Helper()
		for tick, deadline := time.Tick(2*time.Millisecond), time.After(time.Minute); syscall.Kill(pid, 0) == nil; {
			select {
			case <-tick:
			case <-deadline:
				t.Fatalf("process %d still runs", pid)
			}
		}
	}
	a, b := pidOf("run_a", false), pidOf("run_b", false)
	if a == b || pidOf("run_a", false) != a {
		t.Errorf("the runs have the processes %d and %d", a, b)
	}
	c := pidOf("run_c", false)
	awaitExit(b)
	s.End("run_c")
	awaitExit(c)
	if again := pidOf("run_b", true); again == a {
		t.Error("a run has got the process of another")
	}
	if err := syscall.Kill(a, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitExit(a)
	pidOf("run_a", true)
	pidOf("run_a", false)
}

// A tool that is named is served, however many come before it.
func TestServer_Offers_only(t *testing.T) {
	many := make([]mcpserver.Tool, 300)
	for i := range many {
		many[i].Name = "t" + strconv.Itoa(i)
	}
	server := mcpserver.Start(t, mcpserver.Latest, many...)
	s, err := program.Start(t.Context(), program.Options{URL: server.URL, Only: []string{"t299"}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if offers, _ := s.Offers(); len(offers) != 1 || offers[0].Name != "t299" || len(s.LeftOut()) > 0 {
		t.Errorf("it offers %+v, and leaves out %v", offers, s.LeftOut())
	}
}

// Runs share a connection to a server without sessions. Once that server has some, each run gets its own.
func TestServer_Call_serverGainsSessions(t *testing.T) {
	var replaced atomic.Bool
	before := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "count", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
		return mcpserver.Text("0")
	}})
	after := mcpserver.StartStateful(t, mcpserver.StatefulOptions{})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if replaced.Load() {
			after.ServeHTTP(w, r)
		} else {
			before.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	s, err := program.Start(t.Context(), program.Options{URL: front.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	count := func(runID string) string {
		result, _ := s.Call(t.Context(), client.FetchedCall{RunID: runID, Name: "count", Input: json.RawMessage(`{}`)})
		return string(result.Output)
	}
	if got := count("run_a") + count("run_b"); got != "00" {
		t.Errorf("without sessions, the runs count %q", got)
	}
	if runIDs, stateful := s.Runs(); stateful || len(runIDs) > 0 {
		t.Errorf("runs %v are tied to this worker", runIDs)
	}
	replaced.Store(true)
	count("run_a") // it is refused for lack of a session
	if got := count("run_a") + count("run_b") + count("run_a"); got != "112" {
		t.Errorf("with sessions, the runs count %q", got)
	}
}

// If the server refuses a run's session, the model learns why, and that the call had no effect.
func TestServer_Call_refusedCredentials(t *testing.T) {
	var revoked atomic.Bool
	server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if revoked.Load() {
			w.WriteHeader(http.StatusForbidden)
		} else {
			server.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	s, err := program.Start(t.Context(), program.Options{URL: front.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	revoked.Store(true)
	_, err = s.Call(t.Context(), client.FetchedCall{RunID: "run_a", Name: "count", Input: json.RawMessage(`{}`)})
	e, ok := errors.AsType[*client.CallError](err)
	if !ok || e.Code != "invalid_request" || !strings.HasPrefix(e.Message, "The call was not made") || !strings.Contains(e.Message, "status 403") {
		t.Errorf("got %v", err)
	}
}

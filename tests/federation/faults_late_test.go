package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// ear reads a stream in the background and delivers its frames as they arrive.
func ear(t *testing.T, s *harness.Stream) <-chan harness.Frame {
	t.Helper()
	frames := make(chan harness.Frame, 100)
	go func() {
		defer close(frames)
		for {
			f, err := s.Next(2 * bound)
			if err != nil {
				return
			}
			frames <- f
		}
	}()
	t.Cleanup(func() {
		s.Close()
		for range frames {
		}
	})
	return frames
}

// heard receives frames up to the first one of the given type and returns them. It fails the test if the stream ends before.
func heard(t *testing.T, frames <-chan harness.Frame, kind string) (all []harness.Frame) {
	t.Helper()
	late := time.After(bound)
	for {
		select {
		case f, ok := <-frames:
			if !ok {
				t.Fatalf("the stream ended before %s", kind)
			}
			all = append(all, f)
			if isType(f, kind) {
				return all
			}
		case <-late:
			t.Fatalf("%s has not come", kind)
		}
	}
}

func isType(f harness.Frame, kind string) bool {
	return strings.Contains(f.Data, `"type":"agentos.`+kind+`"`)
}

// finalOf returns the final event of a journal.
func finalOf(events []harness.Event) harness.Event { return events[len(events)-1] }

// TestFaults_EndWhileApart checks that an executor shows the end of a forwarded run when it happens, although the link is
// cut, and that acme has the same end as soon as it is back. That must hold if globex is killed in between, and if acme was
// killed and is restarted.
//
// Requirements: P5, Q3.
func TestFaults_EndWhileApart(t *testing.T) {
	t.Parallel()
	c, whole := pairUp(t, 1), t
	shown := func(t *testing.T, id string) {
		t.Helper()
		a := await(t, c.there.Client, id, status("completed"))
		if a.At("run.completed_at") == nil || a.Str("run.output.text") != "done" || a.At("run.placement.superseded") != nil {
			t.Errorf("globex shows the end as %s", a.Body)
		}
		for status, want := range map[string]bool{"running": false, "completed": true} {
			a = c.there.Want(t, 200, "GET", "/v1/runs?limit=500&status="+status, nil)
			if strings.Contains(string(a.Body), id) != want {
				t.Errorf("in the list of %s runs: %v", status, !want)
			}
		}
		c.there.Want(t, 409, "POST", "/v1/runs/"+id+":cancel", nil)
	}
	for name, strike := range map[string]func(t *testing.T, id string){
		"nobody dies": func(*testing.T, string) {},
		"the executor dies": func(*testing.T, string) {
			c.globex.Nodes[0].Kill(whole)
			c.globex.Nodes[0].Launch(whole)
			c.globex.Nodes[0].AwaitReady(whole)
		},
		"the origin dies": func(*testing.T, string) { c.acme.Nodes[0].Kill(whole); c.acme.Nodes[0].Launch(whole) },
		"both die, and wait": func(*testing.T, string) {
			c.acme.Nodes[0].Kill(whole)
			c.globex.Nodes[0].Kill(whole)
			c.globex.Nodes[0].Launch(whole)
			c.globex.Nodes[0].AwaitReady(whole)
			c.acme.Nodes[0].Launch(whole)
		},
	} {
		t.Run(name, func(t *testing.T) {
			id := c.create(t, 0, "/wait 700ms\n/say done")
			s, _ := watch(t, c.at(0), id, "model.requested")
			s.Close()
			there := ear(t, c.there.Follow(t, id, ""))
			c.proxy.Cut()
			defer c.proxy.Heal()
			shown(t, id)
			heard(t, there, "run.completed")
			if _, more := <-there; more {
				t.Error("something came after the end")
			}
			strike(t, id)
			shown(t, id)
			c.proxy.Heal()
			await(t, c.at(0), id, status("completed"))
			here, at := tell(t, c.at(0), id), tell(t, c.there.Client, id)
			if diff := same(here, at); diff != "" || finalOf(here).Type != "agentos.run.completed" {
				t.Errorf("%s", diff)
			}
			if a := c.there.Want(t, 200, "GET", "/v1/runs/"+id, nil); a.At("run.placement.superseded") != nil || a.Str("run.output.text") != "done" {
				t.Errorf("in the end globex shows %s", a.Body)
			}
		})
	}
}

// TestFaults_LateResult checks that the result of a peer that was given up doesn't count: acme shows it as late, and
// globex as superseded.
//
// Requirements: P5, Q3.
func TestFaults_LateResult(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.lead(t, map[string]any{"lost_after_ms": 1500})
	release := c.holdModel(t)
	id := c.create(t, 0, "hello")
	unfinished := c.create(t, 0, unanswered)
	for _, one := range []string{id, unfinished} {
		s, _ := watch(t, c.at(0), one, "model.requested")
		s.Close()
	}
	there := ear(t, c.there.Follow(t, id, ""))
	c.proxy.Cut()
	for _, one := range []string{id, unfinished} {
		if a := await(t, c.at(0), one, status("failed")); a.At("run.error.details.peer_lost") != true {
			t.Errorf("given up as %s", a.Body)
		}
	}
	given := tell(t, c.at(0), id)
	release()
	heard(t, there, "run.completed")
	if _, more := <-there; more {
		t.Error("something came after the end")
	}
	if a := c.there.Want(t, 200, "GET", "/v1/runs/"+id, nil); a.Str("run.status") != "completed" || a.At("run.placement.superseded") != nil {
		t.Errorf("before it has heard of acme, globex shows %s", a.Body)
	}
	c.proxy.Heal()
	a := await(t, c.at(0), id, func(a harness.Answer) bool { return a.At("run.placement.late_result") != nil })
	g := await(t, c.there.Client, id, func(a harness.Answer) bool { return a.At("run.placement.superseded") != nil })
	if a.Str("run.status") != "failed" || a.Str("run.placement.late_result.status") != "completed" || a.Str("run.placement.late_result.remote_run_id") != id ||
		a.Str("run.placement.late_result.completed_at") != g.Str("run.completed_at") {
		t.Errorf("acme shows %s", a.Body)
	}
	if g.At("run.placement.superseded") != true || g.Str("run.output.text") != heldAnswer {
		t.Errorf("globex shows %s", g.Body)
	}
	if diff := same(given, tell(t, c.at(0), id)); diff != "" {
		t.Errorf("what came late has changed the journal: %s", diff)
	}
	// The run that had not ended must be canceled.
	await(t, c.there.Client, unfinished, status("canceled"))
	if g := c.there.Want(t, 200, "GET", "/v1/runs/"+unfinished, nil); g.At("run.placement.superseded") != true {
		t.Errorf("globex shows %s", g.Body)
	}
	if a := c.at(0).Want(t, 200, "GET", "/v1/runs/"+unfinished, nil); a.Str("run.status") != "failed" || a.At("run.placement.late_result") != nil {
		t.Errorf("acme shows %s", a.Body)
	}
}

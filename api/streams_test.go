package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tenancy"
)

// both runs a test over HTTP/1.1, where a stream takes over its connection, and over HTTP/2, where it can't.
func both(t *testing.T, test func(t *testing.T, w *world, client *http.Client)) {
	for name, h2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, nil)
				test(t, w, w.serve(h2))
			})
		})
	}
}

func (w *world) cancel(runID string) {
	w.t.Helper()
	_, _, _, err := w.runs.Service.Cancel(w.t.Context(), actor("tnt_a"), runID)
	w.must(err)
}

// A stream begins with its retry hint, delivers each event once and in order, sends a heartbeat after every 15 s of silence, and
// is complete if it ended with the run.
func TestStream(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 40s\n/say x")
		s := w.follow(client, key, "/v1/runs/"+runID+"/events")
		if s.StatusCode != 200 || s.Header.Get("Content-Type") != "text/event-stream" || s.Header.Get("X-Accel-Buffering") != "no" ||
			s.Header.Get("X-Tenant-Id") != "tnt_a" || s.Header.Get("X-Request-Id") == "" || s.Header.Get("X-Agentos-Index") == "" {
			t.Errorf("%d %v", s.StatusCode, s.Header)
		}
		if f, err := s.next(); err != nil || f.text != "retry: 1000" {
			t.Errorf("first %+v, %v", f, err)
		}
		begun, last, beats := time.Now(), 0, 0
		for {
			f, err := s.next()
			if err != nil {
				if !errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("the end of the run: %v", err)
				}
				break
			}
			switch {
			case f.text == ": heartbeat":
				beats++
			case f.id == "":
				if !strings.Contains(f.data, `"sequence":null`) || strings.Contains(f.data, "event_id") {
					t.Errorf("a frame without an id: %+v", f)
				}
			default:
				if last++; f.id != fmt.Sprint(last) || f.event != "agentos.event" || !strings.Contains(f.data, fmt.Sprintf(`"sequence":%d,`, last)) {
					t.Errorf("event %d: %+v", last, f)
				}
			}
		}
		if took := time.Since(begun); took < 40*time.Second || beats != 2 || last != 7 {
			t.Errorf("%d events and %d heartbeats in %v", last, beats, took)
		}
		synctest.Wait()
		if w.server.Streams() != 0 {
			t.Errorf("%d streams are left", w.server.Streams())
		}
	})
}

// A client that has seen event k receives the events from k+1 on, once each, while the run is active and after its end. k can be
// given in two ways, and the larger value counts. ListAfter the final event, nothing more is sent.
func TestStream_Resume(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 10m")
		path := "/v1/runs/" + runID + "/events"
		synctest.Wait()
		live := w.follow(client, key, path, "Last-Event-ID", "2")
		beyond := w.follow(client, key, path+"?after_sequence=5", "Last-Event-ID", "1")
		synctest.Wait()
		w.cancel(runID)
		all, whole := w.follow(client, key, path).rest(t)
		if n := len(all); !whole || n < 6 || all[0] != "1" || all[n-1] != fmt.Sprint(n) {
			t.Fatalf("the whole journal: %v, whole %v", all, whole)
		}
		end := fmt.Sprint(len(all))
		if ids, whole := live.rest(t); !whole || strings.Join(ids, " ") != strings.Join(all[2:], " ") {
			t.Errorf("after 2: %v, whole %v", ids, whole)
		}
		if ids, whole := beyond.rest(t); !whole || strings.Join(ids, " ") != strings.Join(all[5:], " ") {
			t.Errorf("after 5: %v, whole %v", ids, whole)
		}
		for _, c := range []struct {
			query, header string
			from          int // 0: no events are left
		}{
			{"?after_sequence=0", "", 1},
			{"?after_sequence=3", "", 4},
			{"?from_sequence=3", "", 4},
			{"?from_sequence=3&after_sequence=4", "", 5},
			{"?after_sequence=1", "4", 5},
			{"?after_sequence=4", "1", 5},
			{"?lastEventId=3", "", 4},
			{"?after_sequence=1&lastEventId=4", "", 5},
			{"?lastEventId=", "", 1},
			{"?lastEventId=" + end, "", 0},
			{"?after_sequence=" + end, "", 0},
			{"?after_sequence=9000000000000000000", "", 0},
			{"", end, 0},
		} {
			var header []string
			if c.header != "" {
				header = []string{"Last-Event-ID", c.header}
			}
			s := w.follow(client, key, path+c.query, header...)
			if c.from == 0 {
				if s.StatusCode != 204 {
					t.Errorf("%s %q: %d", c.query, c.header, s.StatusCode)
				}
				continue
			}
			if ids, whole := s.rest(t); !whole || strings.Join(ids, " ") != strings.Join(all[c.from-1:], " ") {
				t.Errorf("%s %q: %v, whole %v", c.query, c.header, ids, whole)
			}
		}
		for _, query := range []string{"after_sequence=-1", "after_sequence=x", "after_sequence=", "from_sequence=1.5", "lastEventId=x", "after_sequence=18446744073709551616"} {
			w.refuse(400, "invalid_request", request{method: "GET", path: path + "?" + query, key: key})
		}
		w.refuse(400, "invalid_request", request{method: "GET", path: path, key: key, header: http.Header{"Last-Event-Id": {"evt_1"}}})
	})
}

// Events removed by retention are reported before the next event, which doesn't change the client's position.
func TestStream_Gap(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/say x")
		synctest.Wait()
		_, _, err := w.cut.Do(t.Context(), w.store, "", cutArgs{"tnt_a", runID, 5}) // events 2 to 4 are one record
		w.must(err)
		s := w.follow(client, key, "/v1/runs/"+runID+"/events?after_sequence=1")
		for _, want := range []frame{
			{text: "retry: 1000"},
			{event: "agentos.gap", data: fmt.Sprintf(`{"gap":{"run_id":%q,"from_sequence":2,"to_sequence":4,"reason":"retention"}}`, runID)},
		} {
			if f, err := s.next(); err != nil || f != want {
				t.Errorf("got %+v, %v; want %+v", f, err, want)
			}
		}
		if f, err := s.next(); err != nil || f.id != "5" {
			t.Errorf("after the gap: %+v, %v", f, err)
		}
	})
}

// A client whose key is revoked, or whose tenant is disabled, is disconnected at the next heartbeat, even if the run is silent,
// and can't mistake that for the end of the run.
//
// Requirements: T1.
func TestStream_Revoked(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		runID := w.create("/wait 10m")
		synctest.Wait()
		for name, end := range map[string]func(keyID string) error{
			"key": func(keyID string) error {
				_, err := w.tenants.RevokeKey(t.Context(), actor("tnt_a"), "tnt_a", keyID)
				return err
			},
			"tenant": func(string) error {
				_, _, _, err := w.tenants.SetTenantStatus(t.Context(), actor("tnt_b"), "tnt_a", tenancy.Disabled)
				return err
			},
		} {
			key, keyID := w.key("tnt_a", tenancy.RoleTenantUser)
			s := w.follow(client, key, "/v1/runs/"+runID+"/events")
			for {
				if f, err := s.next(); err != nil || f.text == ": heartbeat" {
					w.must(err)
					break
				}
			}
			begun := time.Now()
			w.must(end(keyID))
			ids, whole := s.rest(t)
			if took := time.Since(begun); whole || len(ids) > 0 || took > heartbeat {
				t.Errorf("%s: %v more in %v, whole %v", name, ids, took, whole)
			}
			_, _, _, err := w.tenants.SetTenantStatus(t.Context(), actor("tnt_b"), "tnt_a", tenancy.Active)
			w.must(err)
		}
	})
}

// A client that doesn't read is disconnected within 15 seconds and delays nobody else; when it reconnects, it has lost nothing.
//
// Requirements: Q3.
func TestStream_Slow(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 1s\n/call tool.echo \"" + strings.Repeat("x", 200<<10) + "\"\n/wait 10m")
		path := "/v1/runs/" + runID + "/events"
		slow := w.follow(client, key, path)
		synctest.Wait()
		if n := w.server.Streams(); n != 1 {
			t.Errorf("%d streams", n)
		}
		time.Sleep(time.Second + 15*time.Second + time.Millisecond) // the call comes after a second
		synctest.Wait()
		if w.server.Streams() != 0 {
			t.Errorf("%d streams after 15 s without a reader", w.server.Streams())
		}
		before, whole := slow.rest(t)
		if whole {
			t.Error("the cut stream looks whole")
		}
		w.cancel(runID)
		after := ""
		if n := len(before); n > 0 {
			after = before[n-1]
		}
		more, whole := w.follow(client, key, path, "Last-Event-ID", after).rest(t)
		ids := append(before, more...)
		for i, id := range ids {
			if id != fmt.Sprint(i+1) {
				t.Errorf("before %v, then %v", before, more)
				break
			}
		}
		if !whole || len(ids) < 10 {
			t.Errorf("before %v, then %v, whole %v", before, more, whole)
		}
	})
}

// The same applies to a client that doesn't read the journal of a finished run, which is a single response.
//
// Requirements: Q3.
func TestStream_SlowReplay(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		path := "/v1/runs/" + w.create("/call tool.echo \""+strings.Repeat("x", 30<<10)+"\"") + "/events"
		if _, whole := w.follow(client, key, path).rest(t); !whole {
			t.Fatal("the run has not ended")
		}
		slow := w.follow(client, key, path)
		time.Sleep(15*time.Second + time.Millisecond)
		if ids, whole := slow.rest(t); whole {
			t.Errorf("the answer waited for its reader: %v", ids)
		}
	})
}

// When the node stops, streams end after a complete frame, and are marked as incomplete; new streams and new work are rejected.
func TestStream_Drain(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 10m")
		path := "/v1/runs/" + runID + "/events"
		s := w.follow(client, key, path)
		done := make(chan bool)
		go func() {
			_, whole := s.rest(t)
			done <- whole
		}()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.server.Drain(ctx)
		if ctx.Err() != nil {
			t.Error("streams that are read did not end at once")
		}
		if <-done {
			t.Error("a drained stream looks whole")
		}
		for _, q := range []request{
			{method: "GET", path: path, key: key},
			{method: "POST", path: "/v1/agents/agt_a/runs", key: key, body: `{"input":{"type":"text","text":"x"}}`},
		} {
			if a := w.refuse(503, "dependency_unavailable", q); a.Header.Get("Retry-After") == "" {
				t.Error("503 without Retry-After")
			}
		}
		w.want(200, request{method: "GET", path: "/v1/runs/" + runID, key: key})
	})
}

// When a stream has reached the end of its run, its connection serves the next request, whether the stream ended immediately,
// while it was busy, or long after it had taken over the connection.
func TestStream_Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		client := w.serve(false)
		inner := client.Transport.(*based).inner
		dial, dials := inner.DialContext, 0
		inner.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			dials++
			return dial(ctx, network, address)
		}
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		ended := w.create("/say x")
		synctest.Wait()
		for _, runID := range []string{ended, w.create("/wait 20ms\n/say x"), w.create("/wait 40s\n/say x"), ended} {
			s := w.follow(client, key, "/v1/runs/"+runID+"/events")
			if _, err := io.Copy(io.Discard, s.r); err != nil || s.Close {
				t.Errorf("a stream ended with %v, close %v", err, s.Close)
			}
			synctest.Wait()
		}
		if dials != 1 {
			t.Errorf("%d connections for four streams, one after another", dials)
		}
	})
}

// Closing a stream doesn't cancel the run, and leaves nothing behind.
func TestStream_Viewer(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 10m")
		s := w.follow(client, key, "/v1/runs/"+runID+"/events")
		synctest.Wait()
		s.close()
		time.Sleep(2 * heartbeat)
		synctest.Wait()
		if w.server.Streams() != 0 {
			t.Error("a stream that nobody reads is left")
		}
		if a := w.want(200, request{method: "GET", path: "/v1/runs/" + runID, key: key}); a.body["run"].(map[string]any)["status"] != "running" {
			t.Errorf("the run: %s", a.raw)
		}
	})
}

// HEAD returns the headers of a stream, and no events.
func TestStream_Head(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		runID := w.create("/wait 10m")
		r, err := http.NewRequestWithContext(t.Context(), "HEAD", "/v1/runs/"+runID+"/events", nil)
		w.must(err)
		r.Header.Set("Authorization", "Bearer "+key)
		for range 2 { // the connection stays usable for the next request
			resp, err := client.Do(r)
			w.must(err)
			if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "text/event-stream" || w.server.Streams() != 0 {
				t.Errorf("%d %v, %d streams", resp.StatusCode, resp.Header, w.server.Streams())
			}
			w.must(resp.Body.Close())
		}
	})
}

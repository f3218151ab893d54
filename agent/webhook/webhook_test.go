package webhook_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// receiver answers requests, and keeps them.
type receiver struct {
	mu     sync.Mutex
	answer func(n int) (int, error)
	header http.Header // of every response
	got    []*http.Request
	bodies []string
	at     []time.Time
}

func (r *receiver) Do(req *http.Request) (*http.Response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	body, _ := io.ReadAll(req.Body)
	r.got, r.bodies, r.at = append(r.got, req), append(r.bodies, string(body)), append(r.at, time.Now())
	status, err := r.answer(len(r.got))
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: r.header, Body: io.NopCloser(bytes.NewReader(nil))}, nil
}

func (*receiver) Reach(context.Context, *url.URL) error { return nil }

// plain keeps secrets as they are, with their purpose.
type plain struct{}

func (plain) Seal(purpose string, key []byte) ([]byte, error) {
	return append([]byte(purpose), key...), nil
}

func (plain) Open(purpose string, sealed []byte) ([]byte, error) {
	key, ok := bytes.CutPrefix(sealed, []byte(purpose))
	if !ok {
		return nil, errors.New("sealed for something else")
	}
	return key, nil
}

// world is a store with the tenant tnt_a and the webhook whk_a.
type world struct {
	*testing.T
	*webhook.Service
	*receiver
	store  *mem.Store
	looked atomic.Int64 // keys that were scanned
	happen storage.Call[webhook.News, struct{}]
	secret string
}

// counted is a store that counts the keys that scans of it return.
type counted struct {
	storage.Store
	keys *atomic.Int64
}

func (c counted) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	return c.Store.View(ctx, r, func(s storage.Snapshot) error { return read(countedSnapshot{s, c.keys}) })
}

type countedSnapshot struct {
	storage.Snapshot
	keys *atomic.Int64
}

func (c countedSnapshot) Scan(r storage.Range, each func(string, []byte) bool) error {
	return c.Snapshot.Scan(r, func(key string, value []byte) bool {
		c.keys.Add(1)
		return each(key, value)
	})
}

var by = tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", HomeTenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_a"}}}

func newWorld(t *testing.T, answer func(n int) (int, error)) *world {
	reg := storage.NewRegistry()
	tenants, commands := tenancy.Define(reg), webhook.Define(reg)
	w := &world{T: t, receiver: &receiver{answer: answer}}
	w.happen = storage.Define(reg, "test.happen", func(tx storage.Tx, n webhook.News) (none struct{}, err error) {
		return none, webhook.Notify(tx, "tnt_a", func() (*webhook.News, error) { return &n, nil })
	})
	w.store = mem.New(mem.Options{Registry: reg})
	directory := tenancy.New(tenancy.Options{Store: w.store, Commands: tenants})
	w.Service = webhook.New(webhook.Options{Store: counted{w.store, &w.looked}, Commands: commands, Client: w.receiver, Seal: plain{}})
	w.store.Start()
	t.Cleanup(func() {
		w.Close()
		directory.Close()
		w.store.Close()
	})
	_, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: "tnt_a"})
	w.must(err)
	w.put(webhook.Webhook{})
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) put(v webhook.Webhook) {
	w.Helper()
	v.ID, v.URL = "whk_a", "https://crm.example/hook"
	stored, created, _, err := w.Put(w.Context(), by, v)
	w.must(err)
	if created != (stored.Secret != "") {
		w.Errorf("created %v, with the secret %q", created, stored.Secret)
	}
	if created {
		w.secret = stored.Secret
	}
}

// tell has something happen in a run of agt_a, and returns the event's id.
func (w *world) tell(kind string) string {
	w.Helper()
	n := webhook.News{EventID: id.New(id.Event), Type: "agentos.run." + kind, Time: time.Now().UTC(), Data: webhook.Data{RunID: "run_a", AgentID: "agt_a", Status: kind, Labels: map[string]string{"team": "red"}}}
	_, _, err := w.happen.Do(w.Context(), w.store, "", n)
	w.must(err)
	return n.EventID
}

// last returns the newest delivery and the webhook.
func (w *world) last() (webhook.Delivery, *webhook.Webhook) {
	w.Helper()
	list, _, _, err := w.Deliveries(w.Context(), storage.Read{}, "tnt_a", "whk_a", "", 1)
	w.must(err)
	hook, _, err := w.Get(w.Context(), storage.Read{}, "tnt_a", "whk_a")
	w.must(err)
	return append(list, webhook.Delivery{})[0], hook
}

// A receiver that follows Standard Webhooks accepts the signature, and learns which run it is about.
func TestWebhook_Signed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(int) (int, error) { return 204, nil })
		event := w.tell("completed")
		synctest.Wait()
		if len(w.got) != 1 {
			t.Fatalf("%d requests", len(w.got))
		}
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(w.secret, "whsec_"))
		w.must(err)
		h, want := w.got[0].Header, http.Header{}
		webhook.Sign(want, key, event, w.at[0], []byte(w.bodies[0]))
		for name := range want {
			if h.Get(name) != want.Get(name) {
				t.Errorf("%s is %q, want %q", name, h.Get(name), want.Get(name))
			}
		}
		var body struct{ Data webhook.Data }
		if err := json.Unmarshal([]byte(w.bodies[0]), &body); err != nil || body.Data.RunID != "run_a" || body.Data.Labels["team"] != "red" {
			t.Errorf("%s: %v", w.bodies[0], err)
		}
		if d, _ := w.last(); d.Status != webhook.Delivered || len(d.Attempts) != 1 || d.Attempts[0].StatusCode != 204 {
			t.Errorf("%+v", d)
		}
		time.Sleep(8 * 24 * time.Hour)
		synctest.Wait()
		if d, _ := w.last(); d.ID != "" {
			t.Errorf("still in the log: %+v", d)
		}
	})
}

// The signature is the one of the specification's example.
func TestSign_Example(t *testing.T) {
	key, err := base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	h := http.Header{}
	webhook.Sign(h, key, "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`))
	if got := h.Get(webhook.HeaderSignature); got != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Error(got)
	}
}

// A receiver that is down for a day misses nothing. One that fails ten times in three days, or is gone, is no longer told until it's put again.
func TestWebhook_Retries(t *testing.T) {
	for name, c := range map[string]struct {
		answer   func(n int) (int, error)
		attempts int
		status   string
	}{
		"down for a day": {func(n int) (int, error) {
			if n < 8 {
				return 0, errors.New("connection refused")
			}
			return 200, nil
		}, 8, webhook.Active},
		"down for good": {func(int) (int, error) { return 500, nil }, 10, webhook.Paused},
		"redirects":     {func(int) (int, error) { return 302, nil }, 10, webhook.Paused},
		"gone":          {func(int) (int, error) { return 410, nil }, 1, webhook.Paused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, c.answer)
				event := w.tell("failed")
				time.Sleep(4 * 24 * time.Hour)
				synctest.Wait()
				d, hook := w.last()
				if len(w.got) != c.attempts || len(d.Attempts) != c.attempts || hook.Status != c.status || (hook.PausedBecause != "") != (c.status == webhook.Paused) {
					t.Fatalf("%d requests, %+v, %+v", len(w.got), d, hook)
				}
				if took := w.at[len(w.at)-1].Sub(w.at[0]); c.attempts == 10 && (took < 70*time.Hour || took > 74*time.Hour) {
					t.Errorf("ten attempts took %v", took)
				}
				if hook.Status == webhook.Active {
					return
				}
				held := w.tell("completed")
				synctest.Wait()
				w.answer = func(int) (int, error) { return 200, nil }
				if d, _ := w.last(); d.ID != held || d.Status != webhook.Pending || len(w.got) != c.attempts {
					t.Errorf("got %+v and %d requests, want the event of a paused webhook held", d, len(w.got))
				}
				_, _, err := w.Redeliver(t.Context(), by, "whk_a", event)
				w.must(err)
				synctest.Wait()
				if got := w.got[len(w.got)-1].Header.Get(webhook.HeaderID); got != event || len(w.got) != c.attempts+1 {
					t.Errorf("got %d requests, the last for %s, want one more, for %s", len(w.got), got, event)
				}
				w.put(webhook.Webhook{})
				synctest.Wait()
				if d, _ := w.last(); d.ID != held || d.Status != webhook.Delivered {
					t.Errorf("after resuming: got %+v, want %s delivered", d, held)
				}
				next := w.tell("completed")
				synctest.Wait()
				if d, hook := w.last(); d.ID != next || d.Status != webhook.Delivered || hook.Status != webhook.Active {
					t.Errorf("after it was put again: %+v, %+v", d, hook)
				}
			})
		})
	}
}

// Thousands of deliveries that wait for a slow receiver cost no more than their number: each is looked up a few times, not whenever one ends.
func TestWebhook_Backlog(t *testing.T) {
	count := form.Pick(1000, 5000)
	up, all := make(chan struct{}), make(chan struct{})
	w := newWorld(t, func(n int) (int, error) {
		<-up
		if n == count {
			close(all)
		}
		return 200, nil
	})
	for range count {
		w.tell("completed")
	}
	close(up)
	select {
	case <-all:
	case <-time.After(5 * time.Minute):
		t.Fatal("not all were delivered")
	}
	if looked := w.looked.Load(); looked > 10*int64(count) {
		t.Errorf("%d keys were scanned for %d deliveries", looked, count)
	}
	seen := map[string]bool{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, req := range w.got {
		if id := req.Header.Get(webhook.HeaderID); seen[id] {
			t.Errorf("%s was delivered twice", id)
		} else {
			seen[id] = true
		}
	}
}

// A webhook is told only of what it selects; and nothing is left of one that was deleted.
func TestWebhook_Selects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(int) (int, error) { return 503, nil })
		for _, other := range []webhook.Webhook{{Events: []string{"agentos.run.waiting"}}, {AgentIDs: []string{"agt_b"}}, {AgentIDs: []string{}}, {Labels: map[string]string{"team": "blue"}}} {
			w.put(other)
			w.tell("completed")
		}
		synctest.Wait()
		if len(w.got) != 0 {
			t.Errorf("%d requests: %v", len(w.got), w.bodies)
		}
		w.put(webhook.Webhook{Events: []string{"agentos.run.completed"}, AgentIDs: []string{"agt_a"}, Labels: map[string]string{"team": "red"}})
		w.tell("completed")
		synctest.Wait()
		_, err := w.Delete(t.Context(), by, "whk_a")
		w.must(err)
		time.Sleep(time.Hour)
		synctest.Wait()
		if len(w.got) != 1 {
			t.Errorf("%d requests", len(w.got))
		}
		w.must(w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			return r.Scan(storage.Prefix("webhook-due/"), func(key string, _ []byte) bool { t.Errorf("left: %s", key); return true })
		}))
	})
}

func TestPut_Invalid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		for field, v := range map[string]webhook.Webhook{
			"webhook.url":       {ID: "whk_b", URL: "ftp://crm.example"},
			"webhook.events":    {ID: "whk_b", URL: "https://crm.example", Events: []string{"agentos.run.started"}},
			"webhook.agent_ids": {ID: "whk_b", URL: "https://crm.example", AgentIDs: []string{"a/b"}},
			"webhook.labels":    {ID: "whk_b", URL: "https://crm.example", Labels: map[string]string{"": "x"}},
		} {
			if _, _, _, err := w.Put(t.Context(), by, v); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
				t.Errorf("%s: %v", field, err)
			}
		}
		if _, _, _, err := w.Put(t.Context(), by, webhook.Webhook{ID: "whk_b", URL: "https://crm.example:99999"}); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("a port that there can't be: %v", err)
		}
	})
}

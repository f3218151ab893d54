package webhook_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

// hosts answers by the name of the host: "silent" never, "down" with 503, and others with 204.
type hosts struct {
	mu     sync.Mutex
	got    map[string][]webhook.Data // by host
	active int
}

func (h *hosts) Do(req *http.Request) (*http.Response, error) {
	var body struct{ Data webhook.Data }
	if err := json.NewDecoder(req.Body).Decode(&body); err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.got[req.URL.Host] = append(h.got[req.URL.Host], body.Data)
	resp := &http.Response{StatusCode: 204, Body: io.NopCloser(strings.NewReader(""))}
	switch req.URL.Host {
	case "silent":
		h.active++
		h.mu.Unlock()
		<-req.Context().Done()
		h.mu.Lock()
		h.active--
		return nil, req.Context().Err()
	case "down":
		resp.StatusCode = 503
	}
	return resp, nil
}

func (*hosts) Reach(context.Context, *url.URL) error { return nil }

// site is a store for webhooks of several tenants.
type site struct {
	*testing.T
	*webhook.Service
	hosts     *hosts
	store     *mem.Store
	directory *tenancy.Directory
	write     storage.Call[func(storage.Tx) error, struct{}]
}

func newSite(t *testing.T) *site {
	reg := storage.NewRegistry()
	tenants, commands := tenancy.Define(reg), webhook.Define(reg)
	s := &site{T: t, hosts: &hosts{got: map[string][]webhook.Data{}}}
	s.write = storage.Define(reg, "test.write", func(tx storage.Tx, do func(storage.Tx) error) (struct{}, error) {
		return struct{}{}, do(tx)
	})
	s.store = mem.New(mem.Options{Registry: reg})
	s.directory = tenancy.New(tenancy.Options{Store: s.store, Commands: tenants})
	s.Service = webhook.New(webhook.Options{Store: s.store, Commands: commands, Client: s.hosts, Seal: plain{}})
	s.store.Start()
	t.Cleanup(func() {
		s.Close()
		s.directory.Close()
		s.store.Close()
	})
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func admin(tenantID string) tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{TenantID: tenantID, HomeTenantID: tenantID, Principal: tenancy.Principal{ID: "usr_a"}}}
}

func (s *site) put(tenantID string, w webhook.Webhook) {
	s.Helper()
	_, _, err := s.directory.EnsureTenant(s.Context(), tenancy.TenantCreate{ID: tenantID})
	s.must(err)
	_, _, _, err = s.Put(s.Context(), admin(tenantID), w)
	s.must(err)
}

// do runs a command, waits for the sender, and returns how many bytes the command has written.
func (s *site) do(command func(storage.Tx) error) (written int) {
	s.Helper()
	_, _, err := s.write.Do(s.Context(), s.store, "", func(tx storage.Tx) error {
		before := tx.(*storage.Group).Bytes()
		defer func() { written = tx.(*storage.Group).Bytes() - before }()
		return command(tx)
	})
	s.must(err)
	synctest.Wait()
	return written
}

// ends returns a command that ends count runs.
func ends(tenantID string, count int, data webhook.Data) func(storage.Tx) error {
	return func(tx storage.Tx) (err error) {
		for i := 0; i < count && err == nil; i++ {
			n := &webhook.News{EventID: id.New(id.Event), Type: "agentos.run.completed", Time: tx.Now(), Data: data}
			err = webhook.Notify(tx, tenantID, func() (*webhook.News, error) { return n, nil })
		}
		return err
	}
}

func (s *site) deliveries(tenantID, webhookID string) []webhook.Delivery {
	s.Helper()
	list, _, _, err := s.Deliveries(s.Context(), storage.Read{}, tenantID, webhookID, "", 10)
	s.must(err)
	return list
}

// wantNoDeliveries checks that neither deliveries nor entries of the index are stored.
func (s *site) wantNoDeliveries(tenantID string) {
	s.Helper()
	for _, prefix := range []string{"webhook-due/", tenancy.TenantKey(tenantID, "deliveries", "")} {
		s.must(s.store.View(s.Context(), storage.Read{}, func(r storage.Snapshot) error {
			return r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool { s.Errorf("left: %s", key); return false })
		}))
	}
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// longLabels returns labels of the greatest length that JSON writes with six bytes for each one.
func longLabels(count int) map[string]string {
	labels := map[string]string{}
	for i := range count {
		labels[fmt.Sprintf("%02d", i)+strings.Repeat("\x01", 126)] = strings.Repeat("\x01", 256)
	}
	return labels
}

// With all limits reached at once, also that of waiting deliveries, an event takes a small part of
// its command: the rest belongs to the end of the run. Each delivery has all labels for as long as
// it exists, and then nothing is left.
func TestNotify_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, long := newSite(t), strings.Repeat("x", id.MaxLen)
		hook := func(i int) string { return fmt.Sprintf("%02d", i) + long[2:] }
		for i := range webhook.MaxWebhooks {
			s.put(long, webhook.Webhook{ID: hook(i), URL: "https://up/?" + strings.Repeat("&", 2000), Labels: longLabels(16)})
		}
		data := webhook.Data{RunID: id.New(id.Run), AgentID: long, Status: "completed", Labels: longLabels(32), ConversationID: long}
		s.do(func(tx storage.Tx) error {
			for i := range webhook.MaxWebhooks {
				tx.Set(tenancy.TenantKey(long, "webhook-open", hook(i)), fmt.Append(nil, webhook.MaxOpen-1))
			}
			return nil
		})
		if written := s.do(ends(long, 1, data)); written > 160<<10 {
			t.Errorf("an event takes %d bytes", written)
		}
		for range 3 { // longer than a delivery is kept at first
			pass(5 * 24 * time.Hour)
			list := s.deliveries(long, hook(7))
			if len(list) != 1 || !maps.Equal(list[0].Data.Labels, data.Labels) {
				t.Fatalf("%d deliveries are listed, or they lack labels", len(list))
			}
			again, _, err := s.Redeliver(t.Context(), admin(long), hook(7), list[0].ID)
			if err != nil || !maps.Equal(again.Data.Labels, data.Labels) {
				t.Fatalf("the redelivery lacks labels, or fails: %v", err)
			}
		}
		pass(9 * 24 * time.Hour)
		if n := len(s.hosts.got["up"]); n != webhook.MaxWebhooks+3 {
			t.Errorf("%d requests", n)
		}
		for _, got := range s.hosts.got["up"] {
			if !maps.Equal(got.Labels, data.Labels) {
				t.Fatalf("a request has %d labels", len(got.Labels))
			}
		}
		s.wantNoDeliveries(long)
	})
}

// The store's writer decodes a webhook once, not for each event: all tenants wait for it.
func TestNotify_DecodesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for i := range webhook.MaxWebhooks {
			s.put("tnt_a", webhook.Webhook{ID: fmt.Sprint("whk_", i), URL: "https://up", Labels: longLabels(16)})
		}
		allocations := testing.AllocsPerRun(10, func() { s.do(ends("tnt_a", 1, webhook.Data{})) })
		if allocations > 16*webhook.MaxWebhooks {
			t.Errorf("%v allocations for an event, more than there are labels", allocations)
		}
	})
}

// A record that can't be decoded keeps no run from ending, and no other delivery from being sent.
func TestNotify_Damaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.put("tnt_a", webhook.Webhook{ID: "whk_b", URL: "https://up"})
		s.do(func(tx storage.Tx) error {
			tx.Set(tenancy.TenantKey("tnt_a", "webhooks", "whk_a"), []byte("{"))
			for i := range 10 {
				tx.Set(tenancy.TenantKey("tnt_a", "deliveries", fmt.Sprint("whk_b/evt_", i)), []byte("{"))
				tx.Set(fmt.Sprint("webhook-due/0000000000001/tnt_a/whk_b/evt_", i), nil)
			}
			return nil
		})
		s.do(ends("tnt_a", 1, webhook.Data{}))
		if n := len(s.hosts.got["up"]); n != 1 {
			t.Errorf("%d requests", n)
		}
	})
}

// A new webhook with the id of a deleted one gets nothing that was meant for that.
func TestWebhook_DeletedAndPutAgain(t *testing.T) {
	for name, remove := range map[string]func(*site){
		"deleted": func(s *site) {
			_, err := s.Delete(s.Context(), admin("tnt_a"), "whk_a")
			s.must(err)
		},
		"deleted by a release that left the deliveries": func(s *site) {
			s.do(func(tx storage.Tx) error { tx.Delete(tenancy.TenantKey("tnt_a", "webhooks", "whk_a")); return nil })
		},
	} {
		for _, host := range []string{"down", "silent"} { // between two attempts, and during one
			t.Run(name+"/"+host, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t)
					s.put("tnt_a", webhook.Webhook{ID: "whk_a", URL: "https://" + host})
					s.do(ends("tnt_a", 1, webhook.Data{}))
					remove(s)
					s.put("tnt_a", webhook.Webhook{ID: "whk_a", URL: "https://up"})
					pass(time.Hour)
					if got, list := s.hosts.got["up"], s.deliveries("tnt_a", "whk_a"); len(got)+len(list) != 0 {
						t.Errorf("the new webhook got %v, and lists %v", got, list)
					}
					s.wantNoDeliveries("tnt_a")
				})
			})
		}
	}
}

// A tenant is notified at once, whatever the webhooks of others do.
func TestSender_Fair(t *testing.T) {
	for name, c := range map[string]struct{ tenants, hooks, events, mostActive int }{
		"all webhooks of a tenant": {1, webhook.MaxWebhooks, 4, 32},
		"a large backlog":          {1, 3, 7000, 12},
		"many tenants":             {40, 8, 4, 256},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				for i := range c.tenants {
					tenantID := fmt.Sprint("tnt_", i)
					for j := range c.hooks {
						s.put(tenantID, webhook.Webhook{ID: fmt.Sprint("whk_", j), URL: "https://silent"})
					}
					for left := c.events; left > 0; left -= 500 {
						s.do(ends(tenantID, min(left, 500), webhook.Data{}))
					}
				}
				s.put("tnt_z", webhook.Webhook{ID: "whk_z", URL: "https://up"})
				pass(time.Second)
				s.do(ends("tnt_z", 10, webhook.Data{}))
				if n := len(s.hosts.got["up"]); n != 10 || s.hosts.active > c.mostActive {
					t.Errorf("%d of 10 deliveries have arrived, beside %d requests of others", n, s.hosts.active)
				}
			})
		})
	}
}

// A webhook with too many waiting deliveries is paused, and none of them is lost.
func TestWebhook_TooManyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.put("tnt_a", webhook.Webhook{ID: "whk_a", URL: "https://silent"})
		for range webhook.MaxOpen / 1000 {
			s.do(ends("tnt_a", 1000, webhook.Data{}))
		}
		pass(15 * time.Second)
		s.do(ends("tnt_a", 1, webhook.Data{}))
		w, _, err := s.Get(t.Context(), storage.Read{}, "tnt_a", "whk_a")
		s.must(err)
		var open int64
		s.must(s.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
			open, err = webhook.Open(r, "tnt_a")
			return err
		}))
		if w.Status != webhook.Paused || w.PausedBecause != "10000 deliveries are pending." || open != webhook.MaxOpen {
			t.Errorf("%d deliveries wait for %+v", open, w)
		}
	})
}

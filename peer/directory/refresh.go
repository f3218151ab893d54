package directory

import (
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
)

// refreshEvery is how often Refresh polls while the result isn't the expected one.
const refreshEvery = 100 * time.Millisecond

// Refresh polls the listeners of a peering now, instead of at their next turn, until one of its nodes
// is reachable and satisfies current. It returns ctx's error if that doesn't happen.
func (d *Directory) Refresh(ctx context.Context, peeringID string, current func(*registry.Peer) bool) error {
	var asked time.Time
	return retry.Poll(ctx, refreshEvery/10, func() bool {
		if slices.ContainsFunc(d.ByPeering(peeringID), func(p registry.Peer) bool { return p.Reachable && current(&p) }) {
			return true
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if r := d.relations[peeringID]; r != nil && time.Since(asked) >= refreshEvery {
			asked = time.Now()
			for _, p := range r.pollers {
				retry.Signal(p.now)
			}
		}
		return false
	})
}

// Poll asks the responding listeners of the peerings for their reports, and waits for the results. Concurrent
// callers share a poll that has begun after their calls.
func (d *Directory) Poll(ctx context.Context, peeringIDs ...string) {
	wanted := make(map[*poller]int)

	d.mu.Lock()
	for _, peeringID := range peeringIDs {
		for _, p := range cmp.Or(d.relations[peeringID], new(relation)).pollers {
			if p.last != nil && p.last.reachable {
				p.wanted = p.begun + 1
				wanted[p] = p.wanted
				retry.Signal(p.now)
			}
		}
	}
	d.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout+recheckTimeout+time.Second)
	defer cancel()

	_ = retry.Poll(ctx, refreshEvery/10, func() bool { // or the former reports decide
		d.mu.Lock()
		defer d.mu.Unlock()

		maps.DeleteFunc(wanted, func(p *poller, poll int) bool { return p.last.poll >= poll })
		return len(wanted) == 0
	})
}

// Hurry polls the listeners of a peering at the normal interval, although they have failed.
func (d *Directory) Hurry(peeringID string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if r := d.relations[peeringID]; r != nil {
		r.hurry()
	}
}

// Reaches reports whether a peering has a node that is ready, and responds to a request now. It blocks for
// up to 2 s.
func (d *Directory) Reaches(ctx context.Context, peeringID string) bool {
	usable := func(p registry.Peer) bool { return p.Reachable && p.Ready && p.State == registry.PeerAdmitted }
	if !slices.ContainsFunc(d.ByPeering(peeringID), usable) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()

	_, err := d.Fetch(ctx, &registry.Peering{ID: peeringID}, "/v1/peer/info", maxAnswer)
	return err == nil
}

// Fetch makes a GET request to a node of a peering, and returns its response of at most limit bytes.
// It begins with a listener that answered the last poll, and tries another one whenever one fails or
// is slow.
func (d *Directory) Fetch(ctx context.Context, p *registry.Peering, path string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	addresses := d.listeners(p)
	type response struct {
		body []byte
		err  error
	}
	responses, open := make(chan response, len(addresses)), 0
	defer func() {
		for cancel(); open > 0; open-- {
			<-responses
		}
	}()
	var err error = fault.New(fault.Unavailable, "Cannot connect to peer %s: no address is known.", p.Organization)
	for len(addresses) > 0 || open > 0 {
		var slow <-chan time.Time
		if len(addresses) > 0 {
			to := link.Target{PeeringID: p.ID, Address: addresses[0]}
			addresses, open, slow = addresses[1:], open+1, time.After(exchangeTimeout/5)
			go func() {
				body, err := fetch(ctx, d.o.Links, to, path, limit)
				responses <- response{body, err}
			}()
		}
		select {
		case <-slow:
		case r := <-responses:
			if open--; r.err == nil {
				return r.body, nil
			}
			err = r.err
		}
	}
	return nil, err
}

// Down reports whether the last poll of every listener of a peering has failed. It then has them
// polled again, so that a peer that is back is soon noticed.
func (d *Directory) Down(peeringID string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[peeringID]
	if r == nil {
		return false
	}
	for _, p := range r.pollers {
		if p.last == nil || p.last.reachable {
			return false
		}
	}
	for _, p := range r.pollers {
		retry.Signal(p.now)
	}
	return len(r.pollers) > 0
}

// listeners returns the addresses of a peering, those that answered the last poll first.
func (d *Directory) listeners(p *registry.Peering) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[p.ID]
	if r == nil || len(r.pollers) == 0 { // it has only just been paired
		return p.Addresses
	}
	var answering, others []string
	for _, address := range slices.Sorted(maps.Keys(r.pollers)) {
		if last := r.pollers[address].last; last != nil && last.reachable {
			answering = append(answering, address)
		} else {
			others = append(others, address)
		}
	}
	return append(answering, others...)
}

func fetch(ctx context.Context, links Links, to link.Target, path string, limit int64) ([]byte, error) {
	resp, err := links.Do(ctx, to, link.Request{Method: http.MethodGet, Path: path, Header: http.Header{}, MaxResponse: limit})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return nil, fault.New(fault.Unavailable, "The response from TCP %s to GET %s was interrupted: %v.",
			to.Address, path, err).Because(err)
	case resp.StatusCode != http.StatusOK:
		return nil, refusal(to.Address, path, resp.StatusCode, body)
	}
	return body, nil
}

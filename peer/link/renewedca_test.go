package link_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// TestLinks_renewedCA checks that a call in progress outlives the other side's change to a new CA, that later calls use connections with
// certificates of the new one, and that giving up the old one ends what still uses it.
//
// Requirements: N4, P1.
func TestLinks_renewedCA(t *testing.T) {
	began, goOn := make(chan struct{}), make(chan struct{})
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			began <- struct{}{}
			select {
			case <-goOn:
			case <-r.Context().Done():
				panic(http.ErrAbortHandler) // an answer to the TLS alert could arrive before the socket is closed
			}
		}
		fmt.Fprint(w, "done")
	})
	slow := func() <-chan error {
		end := make(chan error, 1)
		go func() {
			_, err := p.do(link.Request{Method: "GET", Path: "/slow"})
			end <- err
		}()
		<-began
		return end
	}
	call := slow()
	next := trusttest.New(t, "globex.test")
	endorsement, err := p.globex.CA.Endorse(next.CA, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	both := append(next.CA.CertificatePEM(), p.globex.CA.CertificatePEM()...)
	cert, key := next.Issue(next.ID(trust.Node, "stk_g"), time.Now(), 0)
	if err := p.server.Replace(append(cert, endorsement...), key, both); err != nil {
		t.Fatal(err)
	}
	now, _ := p.ours.ByID("prg_1")
	now.Bundle = both
	p.ours.set(now)
	goOn <- struct{}{}
	if err := <-call; err != nil {
		t.Errorf("a call was cut off when a CA was added: %v", err)
	}
	fresh := slow() // on a new connection
	now.Bundle = next.CA.CertificatePEM()
	p.ours.set(now)
	goOn <- struct{}{}
	if err := <-fresh; err != nil {
		t.Errorf("a call to a node with a certificate of the new CA was cut off: %v", err)
	}
	now.Bundle = p.acme.CA.CertificatePEM() // as if it had never been globex
	last := slow()
	p.ours.set(now)
	if err := <-last; err == nil {
		t.Error("a call went on with a node whose CA is given up")
	}
}

package console_test

import (
	"context"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console"
)

// fullDisk is a store that can be read, but takes no writes.
type fullDisk struct{}

func (fullDisk) SignOut(context.Context, string, string, string, time.Time) error {
	return fault.New(fault.Unavailable, "The disk is full.")
}

func (fullDisk) SignedOut(context.Context, string, string, string, time.Time) (bool, error) {
	return false, nil
}

// Signing in stores nothing, and a sign-out that couldn't be stored says so.
func TestSignOut_StoreTakesNoWrites(t *testing.T) {
	c, err := console.New(console.Options{API: newAPI(), Seal: seal{"k"}, ClusterID: "clu_1", SignOuts: fullDisk{}})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	defer s.Close()

	b := newBrowser(t)
	_, page := b.do("POST", s.URL+"/console/sign-out", url.Values{"token": {token(t, b.signIn(s.URL, "aos_ann"))}})
	contains(t, page, "Sign in to AgentOS", "the cluster couldn’t store that")
	contains(t, b.page(s.URL+"/console/runs"), "Sign in to AgentOS")
}

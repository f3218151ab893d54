package directory_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/link"
)

// listeners is globex with one stub at each address.
type listeners map[string]*stub

func (l listeners) Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	return l[to.Address].Do(ctx, to, r)
}

// memberOf returns the node stk_NAME at NAME:8421, which reports that its cluster has these members.
func memberOf(name string, members ...string) *stub {
	var addresses, nodes []string
	for _, member := range members {
		addresses = append(addresses, fmt.Sprintf(`"%s:8421"`, member))
		nodes = append(nodes, fmt.Sprintf(`"stk_%s"`, member))
	}

	common := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}")
	return &stub{
		info: strings.Replace(globexInfo, "stk_g", "stk_"+name, 1),
		caps: fmt.Sprintf(`%s,"members":[%s],"nodes":[%s]}`,
			common, strings.Join(addresses, ","), strings.Join(nodes, ",")),
	}
}

// TestDirectory_removedNodeReportsLast checks that the outdated member list of a removed node lasts
// only as long as that node answers, although the reports of the others don't change any more.
func TestDirectory_removedNodeReportsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remaining := memberOf("g", "g")
		removed := memberOf("old", "old", "g")

		w := newWorld(t, remaining)
		w.peers.Close()
		w.links = listeners{"g:8421": remaining, "old:8421": removed}
		w.open()
		pass(time.Minute)

		w.peers.RecordCall("prg_1", "old:8421", "g:8421")
		pass(time.Minute)
		if _, known := w.get("stk_old"); !known {
			t.Fatal("got no report of stk_old, want the one that it has sent last")
		}

		changes := 0
		w.peers.Subscribe(func([]string) { changes++ })
		pass(time.Minute)
		if changes != 1 { // the first call is that of the subscription
			t.Errorf("got %d changes while both nodes answer, want none", changes-1)
		}

		removed.change(func() { removed.down = true })
		w.peers.RecordCall("prg_1", "g:8421") // the poll of the remaining node
		pass(time.Minute)

		if _, known := w.get("stk_old"); known {
			t.Error("got stk_old among the peers, want it forgotten")
		}
		if p, _ := w.peerings.ByID("prg_1"); !slices.Equal(p.Addresses, []string{"g:8421"}) {
			t.Errorf("got the peering's addresses %v, want only g:8421", p.Addresses)
		}
		if missed := w.peers.Unreachable(); len(missed) > 0 {
			t.Errorf("got the unreachable listeners %+v, want none", missed)
		}
	})
}

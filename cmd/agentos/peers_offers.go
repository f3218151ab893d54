package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// titlesPatience limits how long "peers show" waits for the titles of offers.
const titlesPatience = 3 * time.Second

// showOffers prints the offers that a peer has reported. Reports have no titles, so it asks the
// catalog of each tenant for them, and does without if the peer doesn't answer or the key may not.
func (a *app) showOffers(ctx context.Context, c *conn, p *client.KnownPeer) error {
	if p.Capabilities == nil || len(p.Capabilities.Offers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, titlesPatience)
	defer cancel()
	titles := make(map[[2]string]string) // by tenant and agent
	var asked []string
	fmt.Fprintln(a.out)
	t := a.newTable("offer", "title", "price", "for tenant")
	for _, o := range p.Capabilities.Offers {
		if p.Reachable && !slices.Contains(asked, o.TenantID) {
			asked = append(asked, o.TenantID)
			for e, err := range c.baseClient().With(client.Call{TenantID: o.TenantID}).Catalog().All(ctx) {
				if err == nil && e.Organization == p.Organization && e.Details != nil {
					titles[[2]string{o.TenantID, e.AgentID}] = e.Details.Name
				}
			}
		}
		t.row(p.Organization+"/"+o.AgentID, cut(titles[[2]string{o.TenantID, o.AgentID}], 60), prices(o.Terms, o.Announced), o.TenantID)
	}
	return t.flush()
}

package oidc

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// records is the prefix of all that the store has of issuers.
	records = "issuer"
	// issuerKeys is the prefix of the issuers in the store.
	issuerKeys = records + "s/"
)

// Commands are the commands that change issuers.
type Commands struct {
	table  tenancy.Table[Issuer]
	put    storage.Call[putArgs, putResult]
	remove storage.Call[removeArgs, struct{}]
	keep   storage.Call[keepArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Issuer]{
		Prefix: issuerKeys, Noun: "issuer", Plural: "issuers", ListedBy: "'agentos issuers list'", Max: maxIssuers,
		ID:    func(i *Issuer) string { return i.ID },
		Dates: func(i *Issuer) (created, updated *time.Time) { return &i.CreatedAt, &i.UpdatedAt },
	}}
	c.put = storage.Define(reg, "issuer.put", c.evalPut)
	c.remove = storage.Define(reg, "issuer.remove", c.evalRemove)
	c.keep = storage.Define(reg, "issuer.keep", c.evalKeep)
	tenancy.Platform.Declare(reg, issuerKeys+"{issuer}", keptKeys+"{issuer}")
	return c
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Issuer Issuer     `json:"issuer"`
}

type putResult struct {
	Issuer Issuer `json:"issuer"`
	New    bool   `json:"new"`
}

func (c *Commands) evalPut(tx storage.Tx, a putArgs) (done putResult, err error) {
	i := a.Issuer
	details := map[string]any{"url": i.URL, "audiences": i.Audiences, "rules": i.Rules}
	if i.MCP != nil { // its URL is one more audience
		details["mcp"] = i.MCP
	}
	done.New, err = c.table.Put(tx, a.By, &i, details)
	if err != nil {
		return done, err
	}
	for n, r := range i.Rules {
		if r.TenantID == "" {
			continue
		}
		if _, err := tenancy.GetTenant(tx, r.TenantID); fault.Is(err, fault.NotFound) {
			return done, fault.Invalid(fmt.Sprintf("issuer.rules[%d].tenant_id", n), "Tenant %.128s not found.", r.TenantID)
		} else if err != nil {
			return done, err
		}
	}
	done.Issuer = i
	return done, nil
}

type removeArgs struct {
	By tenancy.By `json:"by"`
	ID string     `json:"issuer_id"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	tx.Delete(keptKeys + a.ID)
	return none, c.table.Delete(tx, a.By, a.ID)
}

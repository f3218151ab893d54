package oidc

import (
	"encoding/json"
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
	put    storage.Call[putArgs, putResult]
	remove storage.Call[removeArgs, struct{}]
	keep   storage.Call[keepArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	return &Commands{
		put: storage.Define(reg, "issuer.put", put), remove: storage.Define(reg, "issuer.remove", remove),
		keep: storage.Define(reg, "issuer.keep", keep),
	}
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Issuer Issuer     `json:"issuer"`
}

type putResult struct {
	Issuer Issuer `json:"issuer"`
	New    bool   `json:"new"`
}

func put(tx storage.Tx, a putArgs) (done putResult, err error) {
	others := 0
	var former time.Time
	i := a.Issuer
	i.CreatedAt, i.UpdatedAt, done.New = tx.Now(), tx.Now(), true
	err = each(tx, func(old *Issuer) {
		if others++; old.ID == i.ID {
			i.CreatedAt, former, done.New = old.CreatedAt, old.UpdatedAt, false
		}
	})
	if err == nil {
		err = a.By.Unchanged("issuer", !done.New, former)
	}
	if err != nil {
		return done, err
	}
	if done.New && others >= maxIssuers {
		return done, fault.New(fault.Conflict, "There are %d issuers, the most there may be; delete one that nobody uses.", others)
	}
	for n, r := range i.Rules {
		if r.TenantID == "" {
			continue
		}
		if _, err := tenancy.GetTenant(tx, r.TenantID); fault.Is(err, fault.NotFound) {
			return done, fault.Invalid(fmt.Sprintf("issuer.rules[%d].tenant_id", n), "There is no tenant %.128s.", r.TenantID)
		} else if err != nil {
			return done, err
		}
	}
	raw, err := json.Marshal(i)
	if err != nil {
		return done, fmt.Errorf("oidc: encode: %w", err)
	}
	tx.Set(issuerKeys+i.ID, raw)
	done.Issuer = i
	return done, a.By.Audit(tx, "issuer.put", "issuer/"+i.ID, map[string]any{"url": i.URL, "audiences": i.Audiences, "rules": i.Rules})
}

type removeArgs struct {
	By tenancy.By `json:"by"`
	ID string     `json:"issuer_id"`
}

func remove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	i, err := get(tx, a.ID)
	if err == nil {
		err = a.By.Unchanged("issuer", true, i.UpdatedAt)
	}
	if err != nil {
		return none, err
	}
	tx.Delete(issuerKeys + a.ID)
	tx.Delete(keptKeys + a.ID)
	return none, a.By.Audit(tx, "issuer.delete", "issuer/"+a.ID, nil)
}

func get(r storage.Reader, issuerID string) (*Issuer, error) {
	if !validID.MatchString(issuerID) {
		return nil, notFound()
	}
	raw, err := r.Get(issuerKeys + issuerID)
	if err != nil {
		return nil, fmt.Errorf("oidc: read: %w", err)
	}
	if raw == nil {
		return nil, notFound()
	}
	return decode(raw)
}

func notFound() error {
	return fault.New(fault.NotFound, "There is no such issuer; see 'agentos issuers list' for those there are.")
}

func decode(raw []byte) (*Issuer, error) {
	i := new(Issuer)
	if err := json.Unmarshal(raw, i); err != nil {
		return nil, fmt.Errorf("oidc: decode: %w", err)
	}
	return i, nil
}

// each calls do with all issuers, ordered by id.
func each(r storage.Reader, do func(*Issuer)) (err error) {
	scanned := r.Scan(storage.Prefix(issuerKeys), func(_ string, raw []byte) bool {
		var i *Issuer
		if i, err = decode(raw); err == nil {
			do(i)
		}
		return err == nil
	})
	if scanned != nil {
		return scanned
	}
	return err
}

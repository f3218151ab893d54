package backend

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The keys of the store. All lie below one prefix, so that one watcher sees every change in order.
const (
	keys        = "model/connected/"
	backendKeys = keys + "backends/"
	tierKeys    = keys + "tiers/"
)

// maxBackends limits the number of connected backends, and maxTier that of models in a tier.
const (
	maxBackends = 100
	maxTier     = 50
)

// Commands are the commands that change backends and tiers.
type Commands struct {
	put     storage.Call[putArgs, putResult]
	remove  storage.Call[removeArgs, removal]
	setTier storage.Call[tierArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := new(Commands)
	c.put = storage.Define(reg, "backend.put", func(tx storage.Tx, a putArgs) (putResult, error) { return a.run(tx) })
	c.remove = storage.Define(reg, "backend.remove", remove)
	c.setTier = storage.Define(reg, "backend.tier", func(tx storage.Tx, a tierArgs) (struct{}, error) { return struct{}{}, a.run(tx) })
	return c
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Record Record     `json:"record"`
	// Tenants may use the backend from then on.
	Tenants []string `json:"tenants"`
}

type putResult struct {
	Record Record `json:"record"`
	New    bool   `json:"new"`
}

func (a putArgs) run(tx storage.Tx) (done putResult, err error) {
	if err := feature.ConnectedBackends.Require(tx); err != nil {
		return done, err
	}
	all, err := list(tx)
	if err != nil {
		return done, err
	}
	r := a.Record
	r.CreatedAt, r.UpdatedAt = tx.Now(), tx.Now()
	i := slices.IndexFunc(all, func(old Record) bool { return old.Name == r.Name })
	if err := unchanged(a.By, all, i); err != nil {
		return done, err
	}
	if i >= 0 {
		r.CreatedAt = all[i].CreatedAt
	} else if done.New = true; len(all) >= maxBackends {
		return done, fault.New(fault.Conflict, "There are %d model backends, the most there may be; disconnect one that nobody uses.", len(all))
	}
	raw, err := json.Marshal(r)
	if err != nil {
		return done, fmt.Errorf("backend: encode: %w", err)
	}
	tx.Set(backendKeys+r.Name, raw)
	if err := a.By.Audit(tx, "backend.put", "backend/"+r.Name, map[string]any{"kind": r.Kind, "url": r.URL}); err != nil {
		return done, err
	}
	for _, t := range a.Tenants {
		if err := tenancy.AllowBackend(tx, a.By, t, r.Name); err != nil {
			return done, err
		}
	}
	done.Record = r
	return done, nil
}

// unchanged checks the editions that by demands of the backend all[i], which doesn't exist if i is negative.
func unchanged(by tenancy.By, all []Record, i int) error {
	if i < 0 {
		return by.Unchanged("backend", false, time.Time{})
	}
	return by.Unchanged("backend", true, all[i].UpdatedAt)
}

type removeArgs struct {
	By   tenancy.By `json:"by"`
	Name string     `json:"name"`
}

// maxWithdrawn is from how many tenants one command withdraws a backend.
const maxWithdrawn = 100

// removal is the result of a removal. Unfinished means that the backend is still there, because more tenants may use it than one command
// can change: it has to be repeated.
type removal struct {
	Unfinished bool `json:"unfinished"`
}

func remove(tx storage.Tx, a removeArgs) (none removal, err error) {
	all, err := list(tx)
	if err != nil {
		return none, err
	}
	i := slices.IndexFunc(all, func(r Record) bool { return r.Name == a.Name })
	if i < 0 {
		return none, notConnected(a.Name)
	}
	if err := unchanged(a.By, all, i); err != nil {
		return none, err
	}
	set, err := tiers(tx)
	if err != nil {
		return none, err
	}
	for _, tier := range slices.Sorted(maps.Keys(set)) {
		elsewhere := func(m string) bool { return !strings.HasPrefix(m, a.Name+"/") }
		if models := set[tier]; len(models) > 0 && !slices.ContainsFunc(models, elsewhere) {
			return none, fault.New(fault.Conflict, "Only models of %q serve the tier %s: choose others first ('agentos models tier %s').", a.Name, tier, tier).With("tier", tier)
		}
	}
	if more, err := tenancy.WithdrawBackend(tx, a.By, a.Name, maxWithdrawn); err != nil || more {
		return removal{Unfinished: more}, err
	}
	tx.Delete(backendKeys + a.Name)
	return none, a.By.Audit(tx, "backend.remove", "backend/"+a.Name, nil)
}

func notConnected(name string) error {
	return fault.New(fault.NotFound, "There is no model backend %.64q; 'agentos models backends' lists them.", name)
}

// tierArgs sets the models of a tier; a nil list leaves it to the node again.
type tierArgs struct {
	By     tenancy.By `json:"by"`
	Tier   string     `json:"tier"`
	Models []string   `json:"models"`
}

func (a tierArgs) run(tx storage.Tx) error {
	if err := feature.ConnectedBackends.Require(tx); err != nil {
		return err
	}
	if a.Models == nil {
		tx.Delete(tierKeys + a.Tier)
	} else {
		raw, err := json.Marshal(a.Models)
		if err != nil {
			return fmt.Errorf("backend: encode: %w", err)
		}
		tx.Set(tierKeys+a.Tier, raw)
	}
	return a.By.Audit(tx, "tier.put", "tier/"+a.Tier, map[string]any{"models": a.Models})
}

// ValidTier checks a tier and the models that are to serve it.
func ValidTier(tier string, models []string) error {
	if !slices.Contains(model.Tiers(), tier) {
		return fault.Invalid("tier", "There is no tier %.64q; use %s.", tier, strings.Join(model.Tiers(), ", "))
	}
	if len(models) > maxTier {
		return fault.Invalid("tier.models", "A tier has at most %d models.", maxTier)
	}
	for i, m := range models {
		if backend, name, ok := strings.Cut(m, "/"); !ok || backend == "" || name == "" || slices.Contains(models[:i], m) {
			return fault.Invalid(fmt.Sprintf("tier.models[%d]", i), "A model stands here once, with its backend, as in openai/gpt-4o; 'agentos models list' shows them.")
		}
	}
	return nil
}

// list reads all backends in the order in which they were connected.
func list(r storage.Reader) (all []Record, err error) {
	scanned := r.Scan(storage.Prefix(backendKeys), func(_ string, raw []byte) bool {
		var rec Record
		if err = json.Unmarshal(raw, &rec); err != nil {
			err = fmt.Errorf("backend: decode: %w", err)
		}
		all = append(all, rec)
		return err == nil
	})
	if scanned != nil {
		err = scanned
	}
	slices.SortStableFunc(all, func(a, b Record) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return all, err
}

// tiers reads the tiers that the operator has set.
func tiers(r storage.Reader) (set map[string][]string, err error) {
	set = make(map[string][]string)
	scanned := r.Scan(storage.Prefix(tierKeys), func(key string, raw []byte) bool {
		models := []string{}
		if err = json.Unmarshal(raw, &models); err != nil {
			err = fmt.Errorf("backend: decode a tier: %w", err)
		}
		set[strings.TrimPrefix(key, tierKeys)] = models
		return err == nil
	})
	if scanned != nil {
		err = scanned
	}
	return set, err
}

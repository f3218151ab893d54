package backend

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// The keys of the store. All lie below one prefix, so that one watcher sees every change in order.
const (
	keys        = "model/connected/"
	backendKeys = keys + "backends/"
	tierKeys    = keys + "tiers/"
	canaryKeys  = keys + "canaries/"
	reviewKeys  = keys + "reviews/"
)

// maxBackends limits the number of connected backends, and maxTier that of models in a tier.
const (
	maxBackends = 100
	maxTier     = 50
)

// Commands are the commands that change backends and tiers.
type Commands struct {
	table   tenancy.Table[Record]
	put     storage.Call[putArgs, putResult]
	remove  storage.Call[removeArgs, removal]
	setTier storage.Call[tierArgs, struct{}]
	review  storage.Call[reviewArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Record]{
		Prefix: backendKeys, Noun: "backend", Plural: "model backends", Max: maxBackends, DeleteAction: "remove",
		ID:    func(r *Record) string { return r.Name },
		Dates: func(r *Record) (created, updated *time.Time) { return &r.CreatedAt, &r.UpdatedAt },
	}}
	c.put = storage.Define(reg, "backend.put", c.evalPut)
	c.remove = storage.Define(reg, "backend.remove", c.evalRemove)
	c.setTier = storage.Define(reg, "backend.tier", func(tx storage.Tx, a tierArgs) (struct{}, error) { return struct{}{}, a.run(tx) })
	c.review = storage.Define(reg, "backend.review", c.evalReview)
	tenancy.Platform.Declare(reg, backendKeys+"{name}", tierKeys+"{tier}", canaryKeys+"{tier}", reviewKeys+"{name}")
	return c
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Record Record     `json:"record"`
	// Tenants may use the backend from then on.
	Tenants []string  `json:"tenants"`
	Owners  ownership `json:"owners"`
}

type putResult struct {
	Record Record `json:"record"`
	New    bool   `json:"new"`
}

func (c *Commands) evalPut(tx storage.Tx, a putArgs) (done putResult, err error) {
	r := a.Record
	details := map[string]any{"kind": r.Kind, "url": mask.URL(r.URL)}
	if len(r.extraBodies()) > 0 {
		details["extra_body"] = true // without the values, which only platform administrators may read
	}
	if r.hasOptions() {
		details["key_command"], details["header_names"], details["private_ca"] = r.KeyCommand, r.HeaderNames, r.CAPEM != ""
	}
	old, err := c.get(tx, r.Name)
	if err != nil {
		return done, err
	}
	if _, err := a.Owners.apply(&r, old); err != nil {
		return done, err
	}
	if a.Owners.Exclusive != nil {
		if err := endReview(tx, r.Name); err != nil {
			return done, err
		}
	}
	if len(r.Tenants) > 0 {
		details["exclusive"] = r.Exclusive // without the ids, because this is the log of the caller's tenant
	}
	if done.New, err = c.table.Put(tx, a.By, &r, details); err != nil {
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

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none removal, err error) {
	if err := c.table.CheckDelete(tx, a.By, a.Name); fault.Is(err, fault.NotFound) {
		return none, notConnected(a.Name)
	} else if err != nil {
		return none, err
	}
	set, err := tiers(tx)
	if err != nil {
		return none, err
	}
	for _, tier := range slices.Sorted(maps.Keys(set)) {
		elsewhere := func(m string) bool { return !strings.HasPrefix(m, a.Name+"/") }
		if models := set[tier]; len(models) > 0 && !slices.ContainsFunc(models, elsewhere) {
			return none, fault.New(fault.Conflict,
				"Cannot delete the backend %q: the tier %s would have no models left; assign other models first with 'agentos "+
					"models tier %s'.",
				a.Name, tier, tier).With("tier", tier)
		}
	}
	if more, err := tenancy.WithdrawBackend(tx, a.By, a.Name, maxWithdrawn); err != nil || more {
		return removal{Unfinished: more}, err
	}
	if err := endReview(tx, a.Name); err != nil {
		return none, err
	}
	return none, c.table.Delete(tx, a.By, a.Name)
}

func notConnected(name string) error {
	return fault.New(fault.NotFound, "Model backend %.64q not found; list the backends with 'agentos models backends'.", name)
}

// tierArgs sets the models of a tier; a nil list leaves it to the node again.
type tierArgs struct {
	By     tenancy.By    `json:"by"`
	Tier   string        `json:"tier"`
	Models []string      `json:"models"`
	Canary *model.Canary `json:"canary,omitempty"`
}

// checkEdition evaluates the precondition of a change to a tier.
func (a tierArgs) checkEdition(r storage.Reader) error {
	if a.By.Editions == "" {
		return nil
	}

	edition, err := tiersEdition(r)
	if err != nil {
		return err
	}
	return a.By.HasEdition("tier", true, edition)
}

// tiersEdition returns a digest of the settings of all tiers, which have no time of change.
func tiersEdition(r storage.Reader) (string, error) {
	digest := sha256.New()

	for _, tier := range model.Tiers() {
		for _, key := range []string{tierKeys + tier, canaryKeys + tier} {
			raw, err := r.Get(key)
			if err != nil {
				return "", err
			}
			fmt.Fprintf(digest, "%q", raw)
		}
	}
	return hex.EncodeToString(digest.Sum(nil)[:16]), nil
}

func (a tierArgs) run(tx storage.Tx) error {
	if err := a.checkEdition(tx); err != nil {
		return err
	}

	if a.Models == nil {
		tx.Delete(tierKeys + a.Tier)
	} else if err := jsonkv.Set(tx, tierKeys+a.Tier, a.Models); err != nil {
		return err
	}
	details := map[string]any{"models": a.Models}
	if c := a.Canary; c == nil {
		tx.Delete(canaryKeys + a.Tier)
	} else {
		if err := jsonkv.Set(tx, canaryKeys+a.Tier, c); err != nil {
			return err
		}
		details["canary"], details["canary_percent"], details["canary_by"] = c.Model, c.Percent, c.By
	}
	return a.By.Audit(tx, "tier.put", "tier/"+a.Tier, details)
}

// ValidTier checks a tier and the models that are to serve it.
func ValidTier(tier string, models []string) error {
	if !slices.Contains(model.Tiers(), tier) {
		return fault.Invalid("tier", "Unknown tier %.64q; it must be one of %s.", tier, strings.Join(model.Tiers(), ", "))
	}
	if len(models) > maxTier {
		return fault.Invalid("tier.models", "tier.models must contain at most %d models.", maxTier)
	}
	for i, m := range models {
		if slices.Contains(models[:i], m) {
			return fault.Invalid(fmt.Sprintf("tier.models[%d]", i), "tier.models must not list %.128q twice.", m)
		}
		if backend, name, ok := strings.Cut(m, "/"); !ok || backend == "" || name == "" {
			return fault.Invalid(fmt.Sprintf("tier.models[%d]", i),
				"Each entry in tier.models must have the form BACKEND/MODEL, such as openai/gpt-4o; see 'agentos models list'.")
		}
	}
	return nil
}

// tiers reads the tiers that the operator has set. An unreadable one counts as not set, as it does for calls.
func tiers(r storage.Reader) (map[string][]string, error) {
	set := make(map[string][]string)
	err := r.Scan(storage.Prefix(tierKeys), func(key string, raw []byte) bool {
		models := []string{}
		if json.Unmarshal(raw, &models) == nil {
			set[strings.TrimPrefix(key, tierKeys)] = models
		}
		return true
	})
	return set, err
}

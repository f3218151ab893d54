package backend

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// askTimeout limits one query of a server that is being connected.
const askTimeout = 8 * time.Second

// Connection is the result of Connect.
type Connection struct {
	*Description
	// Warnings say what may be wrong.
	Warnings []string
	New      bool
}

// Connect asks the server for its models, and stores the backend if it answers. The tenants may use it from then on.
func (b *Backends) Connect(ctx context.Context, actor tenancy.Actor, name string, r Request, tenants []string) (*Connection, uint64, error) {
	if err := b.free(name); err != nil {
		return nil, 0, err
	}
	var rec, old *Record
	var moved, warnings, others []string
	var sealsURLs bool
	owners := ownership{r.Owners, r.Exclusive}
	err := b.o.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) (err error) {
		if old, err = b.o.Commands.get(s, name); err != nil {
			return err
		}
		if moved, err = r.keepServer(old); err != nil {
			return err
		}
		if rec, err = r.record(name); err != nil {
			return err
		}
		if rec.URL, err = storedURL(old).Restore(b.o.Seal, backendKeys+name, "backend.url", rec.URL); err != nil {
			return err
		}
		if sealsURLs, err = feature.SealedURLs.IsOn(s); err != nil {
			return err
		}

		if r.Owners == nil && old != nil && len(old.Tenants) > 0 { // the caller's tenant must not gain another's account
			tenants = []string{}
		}
		if warnings, err = narrow(s, tenants); err != nil {
			return err
		}
		if old == nil && len(r.Owners) > 0 && r.Exclusive == nil {
			owners.Exclusive = new(true)
		}

		planned := *rec
		more, err := owners.apply(&planned, old)
		if warnings = append(warnings, more...); err == nil {
			others, err = otherTenants(s, &planned, tenants)
		}
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	if err := b.giveCredentials(ctx, rec, &r, old); err != nil {
		return nil, 0, err
	}
	models, said, err := b.ask(ctx, rec)
	if err != nil {
		return nil, 0, err
	}
	unlisted := b.unlistedWarnings(ctx, rec, models)
	rec.First = b.firstAfterPut(rec, old, models)
	if sealsURLs {
		if err := b.sealURL(rec, old); err != nil {
			return nil, 0, err
		}
	}

	args := putArgs{By: actor.ForTenant(), Record: *rec, Tenants: tenants, Owners: owners}
	done, index, err := b.o.Commands.put.Do(ctx, b.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, index, err
	}
	b.reach(ctx, index)
	d := describe(&done.Record)
	d.OtherTenants = others
	warnings = slices.Concat(said, moved, warnings, unlisted, rec.extraBodyWarnings())
	return &Connection{Description: d, Warnings: warnings, New: done.New}, index, nil
}

// free returns an error if a name belongs to a backend that isn't connected but part of this node.
func (b *Backends) free(name string) error {
	if slices.Contains(b.o.Taken, name) {
		return fault.New(fault.Conflict,
			"The backend %q is built in and can't be changed; use a different name for a new backend.", name).With("field", "name")
	}
	if slices.ContainsFunc(b.o.Own, func(r Record) bool { return r.Name == name }) {
		return fault.New(fault.Conflict,
			"Cannot change the backend %q: it is configured by the node setting --openai-base-url; use another backend name, "+
				"or remove that setting.",
			name).With("field", "name")
	}
	return nil
}

// giveCredentials puts the headers, the CA and the key of a request into the record, and checks them.
func (b *Backends) giveCredentials(ctx context.Context, rec *Record, r *Request, old *Record) error {
	if err := b.giveHeaders(rec, r, old); err != nil {
		return err
	}
	if err := giveCA(rec, r, old); err != nil {
		return err
	}
	if err := b.giveKey(rec, r, old); err != nil {
		return err
	}
	if err := rec.checkKeyHeader(); err != nil {
		return err
	}
	return b.tryKeyCommand(ctx, rec)
}

// giveKey puts the key of a request into the record, or that of the record before it.
func (b *Backends) giveKey(rec *Record, r *Request, old *Record) error {
	switch {
	case r.Key != nil && *r.Key != "":
		if err := validKey(*r.Key); err != nil {
			return err
		}
		if b.o.Seal == nil {
			return errNoSealKey("a key")
		}
		purpose, key := sealed(rec.Name), []byte(*r.Key)
		sealedKey, err := credential.Replacing(b.o.Seal, purpose, cmp.Or(old, &Record{}).Key, key).Seal(purpose, key)
		rec.Key = sealedKey
		return err
	case r.KeyFile != "":
		if !filepath.IsAbs(r.KeyFile) {
			return fault.Invalid("backend.key_file", "key_file must be the absolute path of a file that every node can read.")
		}
		if _, err := os.Stat(r.KeyFile); err != nil {
			return fault.Invalid("backend.key_file",
				"This node can't read the key file %.256q; the file must be readable on every node.", r.KeyFile).Because(err)
		}
	case r.KeyCommand != "":
		rec.KeyCommand = r.KeyCommand
	case r.Key == nil && old != nil && sameServer(old.URL, rec.URL):
		rec.Key, rec.KeyFile, rec.KeyCommand = old.Key, old.KeyFile, old.KeyCommand
	case rec.Headers == nil && strings.HasPrefix(DefaultURL(rec.Kind), "https://") && sameServer(DefaultURL(rec.Kind), rec.URL):
		return fault.Invalid("backend.key", "The backend kind %s requires an API key; set key or key_file.", rec.Kind)
	}
	return nil
}

// ask queries the server for its models. If it has none at its URL, it is tried with or without /v1 at the end, which people often get
// wrong, and rec gets the URL that works.
func (b *Backends) ask(ctx context.Context, rec *Record) (models []model.Info, warnings []string, err error) {
	models, err = b.list(ctx, rec)
	if noSuchPath(err) && !strings.Contains(rec.URL, "?") {
		other := *rec
		if root, has := strings.CutSuffix(rec.URL, "/v1"); has {
			other.URL = root
		} else {
			other.URL = rec.URL + "/v1"
		}
		if found, err2 := b.list(ctx, &other); err2 == nil {
			warnings = append(warnings, fmt.Sprintf("No models were found at %s, so the working URL %s was stored instead.",
				mask.URL(rec.URL), mask.URL(other.URL)))
			rec.URL, models, err = other.URL, found, nil
		}
	}
	if noSuchPath(err) && len(rec.Models) > 0 {
		warnings = append(warnings, "The server doesn't list its models; using the models in model_settings.")
		err = nil
	}
	if err != nil {
		return nil, nil, explain(rec, err)
	}

	if name := b.rank(rec, models).onlyAbroad(model.OpChat); name != "" {
		warnings = append(warnings, fmt.Sprintf("All chat models may compute outside the geography of the backend's region, so "+
			"none is chosen automatically. To allow one, run 'agentos models tier TIER %s/%s'.", rec.Name, name))
	}
	return models, append(warnings, warningsOf(rec, b.completer(rec)(models))...), nil
}

func (b *Backends) list(ctx context.Context, rec *Record) ([]model.Info, error) {
	p, err := b.provider(rec)
	if err != nil {
		return nil, fault.Invalid("backend.url", "%s.", strings.TrimRight(err.Error(), "."))
	}
	if c, ok := p.(interface{ Close() }); ok {
		defer c.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := p.Health(ctx); err != nil { // not every provider asks the server for its models
		return nil, err
	}
	return p.Models(ctx)
}

// noSuchPath reports whether a server answered that it doesn't know the path, or with something that isn't a list of models.
func noSuchPath(err error) bool {
	if r, ok := errors.AsType[*transport.Refusal](err); ok {
		return r.Status == http.StatusNotFound || r.Status == http.StatusMethodNotAllowed
	}
	_, broken := errors.AsType[net.Error](err)
	return fault.Is(err, fault.Unavailable) && !broken && model.ScopeOf(err) == model.ScopeRequest
}

// explain says what an operator can do about a server that doesn't list its models.
func explain(rec *Record, err error) error {
	address := mask.URL(rec.URL)
	reason := reasonOf(err)
	r, refused := errors.AsType[*transport.Refusal](err)
	switch {
	case fault.Is(err, fault.InvalidRequest) && !refused:
		return err
	case errors.Is(err, http.ErrSchemeMismatch):
		return fault.Invalid("backend.url",
			"Cannot save the backend: the server at %s uses plain HTTP; change https:// to http:// in the URL.", address).Because(err)
	case refused && r.Status == http.StatusBadRequest && strings.HasPrefix(rec.URL, "http://") && strings.Contains(reason, "HTTPS"):
		return fault.Invalid("backend.url",
			"Cannot save the backend: the server at %s requires HTTPS; change http:// to https:// in the URL.", address).Because(err)
	case refused && r.Status == http.StatusUnauthorized && !rec.hasKey():
		return fault.Invalid("backend.key", "Cannot save the backend: %s requires an API key%s; set key or key_file.",
			address, reason).Because(err)
	case refused && (r.Status == http.StatusUnauthorized || r.Status == http.StatusForbidden || r.Status == http.StatusBadRequest):
		return fault.Invalid("backend.key", "Cannot save the backend: %s rejected the API key%s.", address, reason).Because(err)
	case refused && (r.Status == http.StatusServiceUnavailable || r.Status == http.StatusTooManyRequests):
		return fault.New(fault.Unavailable,
			"Cannot save the backend: %s is not ready%s. Retry later; loading a model can take minutes.",
			address, reason).With("service", rec.Name).With("reason", "not_ready").Because(err)
	case noSuchPath(err):
		return fault.Invalid("backend.url", "Cannot save the backend: %s returned no model list%s. %s",
			address, reason, pathOf(rec.Kind)).Because(err)
	case errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Timeout, "Cannot save the backend: %s didn't list its models within %v.",
			address, askTimeout).With("service", rec.Name).Because(err)
	}
	if _, invalid := errors.AsType[*tls.CertificateVerificationError](err); invalid {
		return fault.New(fault.Unavailable,
			"Cannot save the backend: failed to verify the certificate of %s%s. Provide the server's CA certificate in ca_pem "+
				"(--server-ca-file).",
			address, reason).
			With("service", rec.Name).Because(err)
	}
	return fault.New(fault.Unavailable,
		"Cannot save the backend: failed to list the models at %s%s. Check that the server is running and reachable from this node.",
		address, reason).
		With("service", rec.Name).Because(err)
}

// pathOf says where servers of a kind have their models.
func pathOf(name string) string {
	k := kinds()[name]
	u, err := url.Parse(k.url + k.example) // one of them is empty
	if err != nil || strings.Trim(u.Path, "/") == "" {
		return fmt.Sprintf("Check the backend kind: URLs for the kind %s usually have no path.", name)
	}
	return fmt.Sprintf("Check the URL path and the backend kind: URLs for the kind %s usually end in %s.", name, u.Path)
}

// reasonOf returns what the server or the network says about a failure, in brackets, or "".
func reasonOf(err error) string {
	cause := fault.Of(err).Err
	if trouble, ok := errors.AsType[*url.Error](err); ok {
		cause = trouble.Err // without the URL, which the message names already
	} else if _, refused := errors.AsType[*transport.Refusal](err); !refused {
		return "" // what a decoder says helps nobody
	}
	return " (" + strings.TrimRight(cause.Error(), ". ") + ")"
}

// warningsOf returns what may be wrong with a backend that answers.
func warningsOf(rec *Record, all []model.Info) (list []string) {
	chat := slices.ContainsFunc(all, func(m model.Info) bool { return slices.Contains(m.Capabilities, model.OpChat) })
	switch {
	case len(all) == 0:
		list = append(list, "The server has no models yet for chat or embeddings. Models that are added later can be used immediately.")
	case !chat:
		list = append(list, "None of the models supports chat, so agents can't use this backend.")
	}
	if rec.Kind == "openai" && slices.ContainsFunc(all, func(m model.Info) bool { return strings.HasPrefix(m.Model, "claude-") }) {
		list = append(list,
			"These look like Anthropic models, which use a different API; if a test fails, set the backend kind to anthropic.")
	}
	if u, err := url.Parse(rec.URL); err == nil && u.Scheme == "http" && (rec.hasKey() || rec.Headers != nil) && !netscope.IsLoopback(u.Hostname()) {
		list = append(list, "The API key and all content are sent without encryption; use https if the server supports it.")
	}
	return list
}

// agentRequest is how many tokens an agent with a few tools needs for one request.
const agentRequest = 16_000

// narrow returns a warning for each tenant whose quota per request few agents fit in, as that of demo tenants once was.
func narrow(r storage.Reader, tenants []string) (list []string, err error) {
	for _, tenantID := range tenants {
		t, err := tenancy.GetTenant(r, tenantID)
		if err != nil {
			return nil, err
		}
		if most := t.Quotas.Models.MaxTokensPerRequest; most != nil && *most < agentRequest {
			list = append(list, fmt.Sprintf("The tenant %s is limited to %d tokens per request, which is too low for most "+
				"agents; raise its quota max_tokens_per_request.", t.ID, *most))
		}
	}
	return list, nil
}

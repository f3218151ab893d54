package oidc

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/signin"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/tenancy"
)

// Options configures Issuers. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Outbound names the proxy, and the authorities for issuers without their own.
	Outbound safehttp.Policy
	// Now is the clock that decides whether tokens are valid; nil means time.Now.
	Now    func() time.Time
	Logger *zap.Logger
}

// Issuers are the issuers that a cluster trusts. A change is in force at this node when the call that made it returns, and at the others as
// soon as it reaches their copies of the store. It is safe for concurrent use.
type Issuers struct {
	o       Options
	stored  tenancy.Records[Issuer]
	current atomic.Pointer[[]*opened] // ordered by id
	cache   *cache.Cache[cache.Records]
	running sync.WaitGroup // all that fetch keys
	fetches fetches
}

// opened is an issuer whose tokens are accepted.
type opened struct {
	*Issuer
	raw  []byte
	keys *keySet
	stop context.CancelFunc // ends the fetching of keys
	// provider is where people sign in; nil until somebody has asked.
	provider atomic.Pointer[provider]
}

// New returns the issuers in o.Store, which need not be started yet. They must be closed.
func New(o Options) *Issuers {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &Issuers{o: o, stored: tenancy.Records[Issuer]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}}
	s.current.Store(new([]*opened))
	s.cache = cache.New(cache.RecordOptions(o.Store, records, "issuers", s.use))
	return s
}

// Close stops following the store and the issuers.
func (s *Issuers) Close() {
	s.cache.Close()
	for _, o := range *s.current.Load() {
		o.stop()
	}
	s.running.Wait()
}

// use puts the stored issuers in force. One that still has its keys from the same place keeps those that it has told. The cache calls it
// once at a time.
func (s *Issuers) use(stored cache.Records) {
	before := *s.current.Load()
	next := make([]*opened, 0, len(stored))
	for key, raw := range stored {
		name, is := strings.CutPrefix(key, issuerKeys)
		if !is {
			continue
		}
		at := slices.IndexFunc(before, func(o *opened) bool { return o.ID == name })
		if at >= 0 && bytes.Equal(before[at].raw, raw) {
			next = append(next, before[at])
			continue
		}
		i, err := s.o.Commands.table.Decode(key, raw)
		if err == nil {
			o := &opened{Issuer: i, raw: bytes.Clone(raw)}
			if at >= 0 && before[at].source() == i.source() {
				o.keys, o.stop = before[at].keys, before[at].stop
			} else {
				err = s.follow(o)
			}
			next = append(next, o)
		}
		if err != nil {
			s.o.Logger.Error("failed to load OIDC issuer", zap.String("issuer_id", name), zap.Error(err))
		}
	}
	next = slices.DeleteFunc(next, func(o *opened) bool { return o.keys == nil })
	for _, o := range next {
		if raw := stored[keptKeys+o.ID]; raw != nil {
			if err := o.learn(raw); err != nil {
				s.o.Logger.Error("failed to load stored keys of OIDC issuer", zap.String("issuer_id", o.ID), zap.Error(err))
			}
		}
	}
	slices.SortFunc(next, func(a, b *opened) int { return strings.Compare(a.ID, b.ID) })
	s.current.Store(&next)
	for _, old := range before {
		if !slices.ContainsFunc(next, func(o *opened) bool { return o.keys == old.keys }) {
			old.stop()
		}
	}
}

// follow begins to fetch an issuer's keys.
func (s *Issuers) follow(o *opened) error {
	from, err := newSource(o.Issuer, s.o.Outbound)
	if err != nil {
		return err
	}
	keep := func(ctx context.Context, keys map[string]jose.JSONWebKey) error { return s.keep(ctx, o.Issuer, keys) }
	ctx, stop := context.WithCancel(context.Background())
	o.keys, o.stop = newKeySet(from.keys, keep, &s.fetches, s.o.Logger.With(zap.String("issuer_id", o.ID))), stop
	s.running.Go(func() {
		defer from.close()
		o.keys.follow(ctx)
	})
	return nil
}

// Get returns one issuer, or fault.NotFound.
func (s *Issuers) Get(ctx context.Context, read storage.Read, _, issuerID string) (i *Issuer, index uint64, err error) {
	return s.stored.Get(ctx, read, "", issuerID)
}

// List returns all issuers, ordered by id.
func (s *Issuers) List(ctx context.Context, read storage.Read) (all []Issuer, index uint64, err error) {
	return s.stored.All(ctx, read)
}

// Page returns one page of the issuers, which belong to no tenant: see tenancy.Records.List.
func (s *Issuers) Page(ctx context.Context, read storage.Read, _, cursor string, limit int) ([]Issuer, string, uint64, error) {
	return s.stored.List(ctx, read, "", cursor, limit)
}

// SignIn is what a program needs for signing somebody in with an issuer. None of it is secret.
type SignIn struct {
	IssuerID      string   `json:"issuer_id"`
	URL           string   `json:"url"`
	ClientID      string   `json:"client_id"`
	Scopes        []string `json:"scopes"`
	Prompt        string   `json:"prompt,omitempty"`
	CACertificate string   `json:"ca_certificate,omitempty"`
}

// SignIns returns the issuers with which people can sign in, ordered by id.
func (s *Issuers) SignIns() []SignIn {
	all := []SignIn{}
	for _, o := range *s.current.Load() {
		if o.Login != nil {
			all = append(all, SignIn{
				IssuerID: o.ID, URL: o.URL, ClientID: o.Login.ClientID, Scopes: append([]string{"openid", "profile"}, o.Login.Scopes...),
				Prompt: o.Login.Prompt, CACertificate: o.CACertificate,
			})
		}
	}
	return all
}

// Put trusts an issuer from now on, or changes it. Nobody can give by its rules what they haven't got.
func (s *Issuers) Put(ctx context.Context, by tenancy.Actor, i Issuer) (_ *Issuer, created bool, index uint64, err error) {
	if err := i.validate(by.Auth); err != nil {
		return nil, false, 0, err
	}

	done, index, err := s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), putArgs{By: by.ForPlatform(), Issuer: i})
	if err != nil {
		return nil, false, index, err
	}
	s.reach(ctx, index)
	return &done.Issuer, done.New, index, nil
}

// Delete ends the trust in an issuer, and with it all its tokens, or returns fault.NotFound.
func (s *Issuers) Delete(ctx context.Context, by tenancy.Actor, issuerID string) (index uint64, err error) {
	_, index, err = s.o.Commands.remove.Do(ctx, s.o.Store, id.New(id.Command), removeArgs{By: by.ForPlatform(), ID: issuerID})
	if err == nil {
		s.reach(ctx, index)
	}
	return index, err
}

// reach waits until this node uses what was stored at index. The change has happened in any case, so there is no error.
func (s *Issuers) reach(ctx context.Context, index uint64) {
	_ = s.cache.Refresh(ctx, storage.Read{MinIndex: index})
}

// Warnings says why an issuer's tokens may be judged by the rules of another, or can't be accepted yet: this node can't read its keys.
func (s *Issuers) Warnings(ctx context.Context, i *Issuer) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*fetchTimeout)
	defer cancel()
	for _, o := range *s.current.Load() {
		if o.ID != i.ID {
			warnings = append(warnings, i.mcpWarnings(o.Issuer)...)
			if o.URL == i.URL && slices.ContainsFunc(o.Audiences, func(a string) bool { return slices.Contains(i.Audiences, a) }) {
				warnings = append(warnings, fmt.Sprintf("The issuer %s has the same URL and audience. If both use the same "+
					"signing keys, only the rules of %s apply.", o.ID, min(o.ID, i.ID)))
			}
			continue
		}
		o.keys.first(ctx)
		if why := o.trouble(); why != "" {
			warnings = append(warnings, why)
		}
	}
	return warnings
}

// Troubles says for each issuer whose keys this node can't read why, and what that means for its tokens.
func (s *Issuers) Troubles() (all []string) {
	for _, o := range *s.current.Load() {
		if why := o.trouble(); why != "" {
			all = append(all, why)
		}
	}
	return all
}

// trouble says why this node can't read the issuer's keys, and what that means for its tokens; "" if it can.
func (o *opened) trouble() string {
	until, err := o.keys.state()
	if err == nil {
		return ""
	}
	text := fmt.Sprintf("This node can't read the keys of the issuer %s: %v. The node retries every minute", o.ID, err)
	if until.IsZero() {
		return text + ", and rejects the issuer's tokens until it has the keys."
	}
	return fmt.Sprintf("%s. The keys cached at %s remain valid until %s.",
		text, until.Add(-keptFor).UTC().Format(time.DateTime), until.UTC().Format(time.DateTime+" UTC"))
}

// Fetches returns how often this node has read issuers' keys, and how often that has failed.
func (s *Issuers) Fetches() (answered, failed int64) {
	return s.fetches.answered.Load(), s.fetches.failed.Load()
}

// provider is what an issuer's discovery document said of signing in.
type provider struct {
	*signin.Provider
	readAt time.Time
}

// Consoles returns the URLs of the console by the issuers with which people can sign in there.
func (s *Issuers) Consoles() map[string]string {
	return s.consoles(func(l *Login) string { return l.ConsoleURL })
}

// AdminConsoles is Consoles for people who sign in on the admin listener.
func (s *Issuers) AdminConsoles() map[string]string { return s.consoles((*Login).adminConsole) }

func (s *Issuers) consoles(address func(*Login) string) map[string]string {
	all := map[string]string{}
	for _, o := range *s.current.Load() {
		if o.Login != nil && address(o.Login) != "" {
			all[o.ID] = strings.TrimSuffix(address(o.Login), "/")
		}
	}
	return all
}

// Provider returns an issuer with which people can sign in at the console. Anybody can ask for the issuer's page, so its document is read once
// an hour at most while it answers.
func (s *Issuers) Provider(ctx context.Context, issuerID string) (*signin.Provider, error) {
	for _, o := range *s.current.Load() {
		if o.ID != issuerID || o.Login == nil || o.Login.adminConsole() == "" {
			continue
		}
		if p := o.provider.Load(); p != nil && time.Since(p.readAt) < refreshEvery {
			return p.Provider, nil
		}
		p, err := o.discoverProvider(ctx, s.o.Outbound)
		if err != nil {
			return nil, err
		}
		o.provider.Store(&provider{p, time.Now()})
		return p, nil
	}
	return nil, s.o.Commands.table.NotFound()
}

// discoverProvider asks the issuer where it signs people in. It is reached by the same rules as for its keys.
func (o *opened) discoverProvider(ctx context.Context, policy safehttp.Policy) (*signin.Provider, error) {
	from, err := newSource(o.Issuer, policy)
	if err != nil {
		return nil, err
	}
	return signin.Discover(ctx, signin.Options{
		Issuer: o.URL, ClientID: o.Login.ClientID, Scopes: append([]string{"openid", "profile"}, o.Login.Scopes...),
		Prompt: o.Login.Prompt,
		HTTP:   &http.Client{Transport: from, Timeout: fetchTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	})
}

package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/setup"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// SetupPath is the path at which a new machine fetches its files.
	SetupPath = "/v1/cluster:setup"
	// CreateSetupPath is the path at which the node's socket takes those files.
	CreateSetupPath = "/v1/admin:setup"
	// MaxCreateSetupBody limits the body of a request to CreateSetupPath, in bytes.
	MaxCreateSetupBody = 1 << 20
	// MaxSetupTTL is the longest lifetime of a set-up token.
	MaxSetupTTL = 24 * time.Hour

	// maxSetups limits the tokens that are valid at one time, and maxEndedSetups the ended ones that are
	// remembered, so that their holders learn why they are refused.
	maxSetups      = 32
	maxEndedSetups = 1000
	setupKeySize   = 32
)

// SetupCreate hands a member the files of a new node.
type SetupCreate struct {
	TokenID string `json:"token_id"`
	StackID string `json:"stack_id"`
	// Host is the new node's cluster address.
	Host       string `json:"host"`
	TTLSeconds int64  `json:"ttl_seconds"`
	// Key is the token's trust.JoinKey, and Files the encrypted setup.Bundle, which Key doesn't open.
	Key       []byte   `json:"key"`
	Files     []byte   `json:"files"`
	FileNames []string `json:"file_names"`
}

// SetupCreated is the response to a SetupCreate.
type SetupCreated struct {
	ExpiresAt time.Time `json:"expires_at"`
	// Expected are the hosts of the member's tokens that have neither expired nor been superseded.
	Expected []string `json:"expected_hosts"`
}

// SetupRequest asks for the files of a new node.
type SetupRequest struct {
	TokenID string `json:"token_id"`
	Proof   string `json:"proof"`
	// Received says that the caller has saved the files, which ends the token.
	Received bool `json:"received"`
}

// SetupResponse has the files of a new node. The response to Received has only the proof.
type SetupResponse struct {
	JoinSecret string `json:"join_secret,omitempty"`
	Files      []byte `json:"files,omitempty"`
	Proof      string `json:"proof"`
}

// pendingSetup is what a member keeps for one token, only in memory.
type pendingSetup struct {
	tokenID, stackID, host string
	key                    trust.JoinKey
	expiresAt              time.Time
	generation             int // of the seal key in the files

	mu       sync.Mutex // held during a delivery
	files    []byte     // nil once the token has ended
	ended    string     // why it has, as in "was already used"
	secretID string     // of the latest delivery
	// superseded says that there is a newer token for the host or the node.
	superseded bool
}

// end makes the token invalid, unless it is already.
func (p *pendingSetup) end(reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.files = nil
	p.ended = cmp.Or(p.ended, reason)
}

// valid reports whether the token can be used. The caller holds mu.
func (p *pendingSetup) valid() bool {
	if p.ended == "" && !time.Now().Before(p.expiresAt) {
		p.files = nil
		p.ended = "has expired"
	}
	return p.ended == ""
}

// setups are the tokens that a member has issued since its start.
type setups struct {
	adding sync.Mutex // held by add, so that mu is never held while a delivery is awaited

	mu   sync.Mutex
	byID map[string]*pendingSetup
}

func (s *setups) get(tokenID string) *pendingSetup {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.byID[tokenID]
}

func (s *setups) list() []*pendingSetup {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Collect(maps.Values(s.byID))
}

// expected returns the hosts that are about to join. That includes those of used tokens, whose nodes may
// not have started yet.
func (s *setups) expected() []string {
	var hosts []string
	for _, p := range s.list() {
		p.mu.Lock()
		if !p.superseded && time.Now().Before(p.expiresAt) {
			hosts = append(hosts, p.host)
		}
		p.mu.Unlock()
	}

	slices.Sort(hosts)
	return hosts
}

// add makes a token valid, and ends the others for its host or its node.
func (s *setups) add(added *pendingSetup) error {
	s.adding.Lock()
	defer s.adding.Unlock()

	if s.get(added.tokenID) != nil { // a repeated request
		return nil
	}

	all := s.list()
	var ended []*pendingSetup
	for _, p := range all {
		superseded := p.host == added.host || p.stackID == added.stackID
		if superseded {
			p.end("was superseded by a newer one")
		}

		p.mu.Lock()
		p.superseded = p.superseded || superseded
		if !p.valid() {
			ended = append(ended, p)
		}
		p.mu.Unlock()
	}
	if len(all)-len(ended) >= maxSetups {
		return fault.New(fault.Conflict, "A member must have at most %d unused set-up tokens.", maxSetups)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	slices.SortFunc(ended, func(a, b *pendingSetup) int { return a.expiresAt.Compare(b.expiresAt) })
	for _, p := range ended[:max(0, len(ended)-maxEndedSetups)] {
		delete(s.byID, p.tokenID)
	}

	if s.byID == nil {
		s.byID = make(map[string]*pendingSetup)
	}
	s.byID[added.tokenID] = added
	return nil
}

func (r *SetupCreate) validate() error {
	nameTooLong := func(name string) bool { return len(name) > setup.MaxName }

	switch {
	case !id.Valid(r.TokenID) || len(r.TokenID) > 32:
		return fault.Invalid("token_id", "token_id must be 1 to 32 characters of [A-Za-z0-9._-].")
	case !id.Valid(r.StackID):
		return fault.Invalid("stack_id", "stack_id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case trust.ValidAddresses([]string{r.Host}) != nil:
		return fault.Invalid("host", "host must have the form HOST:PORT.")
	case r.TTLSeconds < 1 || r.TTLSeconds > int64(MaxSetupTTL/time.Second):
		return fault.Invalid("ttl_seconds", "ttl_seconds must be between 1 and 86400 (one day).")
	case len(r.Key) != setupKeySize:
		return fault.Invalid("key", "key must have %d bytes.", setupKeySize)
	case len(r.Files) == 0 || len(r.Files) > setup.MaxSealed:
		return fault.Invalid("files", "files must have 1 to %d bytes.", setup.MaxSealed)
	case len(r.FileNames) > setup.MaxFiles || slices.ContainsFunc(r.FileNames, nameTooLong):
		return fault.Invalid("file_names", "file_names must have at most %d names of at most %d bytes.", setup.MaxFiles, setup.MaxName)
	}
	return nil
}

// CreateSetup keeps the files of a new node until its machine fetches them. Only the owner of the node's
// socket may call it.
func (m *Membership) CreateSetup(ctx context.Context, correlationID string, r SetupCreate) (*SetupCreated, error) {
	if err := r.validate(); err != nil {
		return nil, err
	}
	if err := m.o.Clock.Await(ctx).Err(); err != nil { // this member would refuse the token
		return nil, err
	}
	if err := m.o.Status().Setup.CheckSeal(); err != nil {
		return nil, err
	}
	if err := m.checkNoRekey(); err != nil {
		return nil, err
	}

	p := &pendingSetup{
		tokenID: r.TokenID, stackID: r.StackID, host: r.Host, key: r.Key, files: r.Files,
		expiresAt:  trust.Expiry(time.Now(), time.Duration(r.TTLSeconds)*time.Second),
		generation: m.o.Members.Cluster().SealKeys.Latest(),
	}
	by := tenancy.By{Principal: "operator/" + m.o.Self().StackID, CorrelationID: correlationID}
	details := map[string]any{"host": p.host, "stack_id": p.stackID, "expires_at": p.expiresAt, "files": r.FileNames}
	if err := m.auditSetup(ctx, "cluster.setup.create", by, p, details); err != nil {
		return nil, err
	}

	if err := m.pending.add(p); err != nil {
		return nil, err
	}
	return &SetupCreated{ExpiresAt: p.expiresAt, Expected: m.pending.expected()}, nil
}

func (m *Membership) auditSetup(ctx context.Context, action string, by tenancy.By, p *pendingSetup, details map[string]any) error {
	args := registry.AuditedAction{Action: action, By: by, Resource: "setup-token/" + p.tokenID, Details: details}
	_, _, err := m.o.Commands.AuditAction.Do(ctx, m.o.Store, id.New(id.Command), args)
	return err
}

// Setup answers a machine that asks for its files. body has at most MaxJoinBody bytes and comes from an
// unauthenticated caller, whose address is source. Without a valid proof, it reads no store and calls no host.
func (m *Membership) Setup(ctx context.Context, source, correlationID string, body []byte) (*SetupResponse, error) {
	var r SetupRequest
	if err := strictjson.Decode(body, &r); err != nil {
		return nil, err
	}

	p := m.pending.get(r.TokenID)
	if p == nil || !p.key.Proven(r.Proof, trust.Receiver, bindingOf(ctx), strconv.FormatBool(r.Received)) {
		return nil, fault.New(fault.Unauthorized,
			"Unknown set-up token. A restart of the member ends its tokens; create a new one with 'agentos cluster add'.")
	}

	response := new(SetupResponse)
	if r.Received {
		p.end("was already used")
	} else if err := m.deliver(ctx, p, source, correlationID, response); err != nil {
		return nil, err
	}

	response.Proof = p.key.Prove(trust.Sender, bindingOf(ctx), response.JoinSecret)
	return response, nil
}

// deliver puts the files and a new join secret into the response, if the caller is at the token's host.
func (m *Membership) deliver(ctx context.Context, p *pendingSetup, source, correlationID string, response *SetupResponse) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.valid() && p.generation != m.o.Members.Cluster().SealKeys.Latest() {
		p.files = nil
		p.ended = "was ended by 'agentos cluster rekey'"
	}

	if !p.valid() {
		advice := "Each machine needs its own token; create one with 'agentos cluster add'."
		if p.superseded {
			advice = "Use the latest one that was printed for this machine."
		}
		return fault.New(fault.Forbidden, "The set-up token for %s at %s %s. %s", p.stackID, p.host, p.ended, advice)
	}
	if err := m.checkJoinerClock(ctx); err != nil {
		return err
	}
	if err := m.callHost(ctx, p); err != nil {
		return err
	}

	by := tenancy.By{Principal: "setup-token/" + p.tokenID, CorrelationID: correlationID}
	if p.secretID != "" {
		err := m.revokeSecret(ctx, by, p.secretID)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}

	secret, err := trust.NewNodeSecret(p.stackID, p.tokenID)
	if err != nil {
		return err
	}
	record, err := SealSecret(m.o.Seal, secret, by)
	if err != nil {
		return err
	}

	p.secretID = secret.ID // before the command, which may be applied although it fails
	if _, _, err := m.o.Commands.PutSecret.Do(ctx, m.o.Store, id.New(id.Command), registry.NewSecret{JoinSecret: record}); err != nil {
		return err
	}

	details := map[string]any{"host": p.host, "stack_id": p.stackID, "source": source, "secret_id": secret.ID}
	if err := m.auditSetup(ctx, "cluster.setup.send", by, p, details); err != nil {
		return err
	}

	response.JoinSecret = secret.Encode()
	response.Files = p.files
	return nil
}

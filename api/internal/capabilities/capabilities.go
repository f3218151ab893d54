package capabilities

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PeerInfo responds with this node's description of itself.
func (h Handler) PeerInfo() error {
	if _, err := h.ReadOptions(); err != nil {
		return err
	}
	if h.Peer != nil && h.services.RecordContact != nil {
		addresses := request.CommaList(h.Request.Header.Values(directory.AddressesHeader))
		h.services.RecordContact(h.Peer.Peering.ID, addresses...)
	}
	if h.Peer != nil && h.services.RecordActivity != nil && h.Request.Header.Get(directory.IdleHeader) == "false" {
		h.services.RecordActivity(h.Peer.Peering.ID)
	}
	info := h.services.Info()
	tag, err := Digest(info)
	if err != nil {
		return err
	}
	return h.replyTagged(tag, reply.Of("peer", info))
}

// PeerCapabilities responds with what this node can do. It lists only what the caller may use.
func (h Handler) PeerCapabilities() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	offer, err := h.Capabilities(read)
	if err != nil {
		return err
	}
	if h.Peer != nil {
		return h.replyTagged(offer.Digest, reply.Of("capabilities", offer.ForPeer()))
	}
	return h.replyTagged(offer.Digest, reply.Of("capabilities", offer))
}

// Digest returns a hash of v's JSON encoding.
func Digest(v any) (string, error) {
	raw, err := json.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("api: failed to encode capabilities: %w", err)
	}
	sum := sha256.Sum256(raw)
	return "sha256:" + hex.EncodeToString(sum[:]), nil
}

// replyTagged responds with field, whose ETag is tag, or with 304 if the client already has that
// ETag (RFC 9110, section 13.1.2).
func (h Handler) replyTagged(tag string, field reply.Field) error {
	header := h.Writer.Header()
	header.Set("ETag", `"`+tag+`"`)
	if h.Peer != nil && h.services.Load != nil { // the load changes all the time, so the ETag doesn't cover it
		ready, free := h.services.Load()
		header.Set("X-AgentOS-Ready", strconv.FormatBool(ready))
		header.Set("X-AgentOS-Free-Slots", strconv.Itoa(free))
		h.services.NameInstance(header)
	}
	h.SetStandardHeaders()
	if h.NotModified(`"` + tag + `"`) {
		return nil
	}
	return h.Reply(http.StatusOK, field)
}

// Capabilities returns what this node can do for the caller.
func (h Handler) Capabilities(read storage.Read) (*registry.Capabilities, error) {
	offer := h.services.Common()
	add := h.offerTenant
	if h.Peer != nil {
		add = h.offerPeer
	}

	err := add(read, &offer)
	if err == nil {
		offer.Digest, err = Digest(offer)
	}
	return &offer, err
}

// offerTenant adds what the caller's tenant may use.
func (h Handler) offerTenant(read storage.Read, offer *registry.Capabilities) error {
	infos, err := h.services.TenantModels(h.Call, read)
	if err != nil {
		return err
	}
	offer.Models = summarizeModels(infos)
	if !h.Auth.Has(tenancy.AgentsRead) {
		return nil
	}

	list := func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]agent.Agent, string, uint64, error) {
		page, next, index, err := h.listOutlines(ctx, r, tenantID, cursor, limit)
		h.Index = index
		return page, next, index, err
	}
	agents, more, err := tenancy.First(h.Context(), read, h.Auth.TenantID, registry.MaxListed, list)
	if err != nil {
		return err
	}

	offer.Agents = make([]registry.AgentOffered, len(agents))
	for i := range agents {
		offer.Agents[i] = registry.AgentOffered{ID: agents[i].ID, Version: agents[i].Version}
	}
	if more {
		offer.AgentsOmittedFor = []string{h.Auth.TenantID}
	}

	return h.listTools(read, h.Auth.TenantID, offer)
}

// offerPeer adds what the caller's organisation may use: its grants, and what the grants let the
// organisation run in their tenants.
func (h Handler) offerPeer(read storage.Read, offer *registry.Capabilities) error {
	offer.Grants = h.Peer.Peering.Exports
	if offer.Grants == nil {
		offer.Grants = []registry.Grant{}
	}

	// A peer gives its whole poll 5 s. What a slow backend lists later is in the next poll.
	listed, cancel := context.WithTimeout(h.Context(), 2*time.Second)
	defer cancel()

	if err := h.reportOffers(listed, read, offer); err != nil {
		return err
	}

	var err error
	if offer.Cards, err = h.services.Introductions.Digests(h.Context(), &h.Peer.Peering); err != nil {
		return err
	}

	tenants, err := h.grantedTenants(offer.Grants)
	if err != nil {
		return err
	}
	if err := h.discloseModels(listed, tenants, offer); err != nil {
		return err
	}
	if err := h.discloseAgents(read, tenants, offer); err != nil {
		return err
	}

	if err := h.discloseMissing(offer); err != nil {
		return err
	}
	offer.UnacceptedOffers = h.services.OfferHealth.UnacceptedOffers(h.Context(), &h.Peer.Peering)

	if h.services.Members != nil {
		// Sorting makes the list the same at every node.
		offer.Members = slices.Compact(slices.Sorted(slices.Values(h.services.Members())))
	}
	if h.services.Nodes != nil {
		offer.Nodes = slices.Sorted(slices.Values(h.services.Nodes()))
	}
	if h.services.CAs != nil {
		if offer.CAs = h.services.CAs(); offer.CAs != nil {
			offer.CAs.CallerFingerprint = h.Peer.Peering.Fingerprints.Theirs
		}
	}
	return nil
}

// summarizeModels summarises the available models.
func summarizeModels(infos []model.Info) registry.ModelsOffered {
	o := registry.ModelsOffered{Tiers: []string{}, Backends: []string{}}
	for i := range infos {
		o.Tiers = append(o.Tiers, infos[i].Tiers...)
		if infos[i].Backend != "" {
			o.Backends = append(o.Backends, infos[i].Backend)
		}
		o.MaxContextTokens = max(o.MaxContextTokens, infos[i].ContextWindowTokens)
	}
	slices.Sort(o.Tiers)
	slices.Sort(o.Backends)
	o.Tiers, o.Backends = slices.Compact(o.Tiers), slices.Compact(o.Backends)
	return o
}

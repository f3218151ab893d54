package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Contract returns the range of wire contract versions that this node supports.
func Contract() negotiation.Range {
	return negotiation.Range{Min: negotiation.Version{Major: 1, Minor: 2}, Max: negotiation.Version{Major: 1, Minor: 2}}
}

// APIVersions returns the API versions that this node serves.
func APIVersions() []string { return []string{"v1"} }

// Limits returns the limits that this node announces to others.
func (a *About) Limits() map[string]int64 {
	return map[string]int64{
		"max_concurrent_runs": int64(a.MaxConcurrentRuns), "max_event_streams": int64(a.maxStreams()),
		"max_request_bytes": modelBody,
	}
}

// Info returns this node's description of itself.
func (a *About) Info() registry.Info {
	return registry.Info{
		StackID: a.StackID, Environment: a.Mode, Region: a.Region, APIVersions: APIVersions(),
		Endpoints:    registry.Endpoints{StackA: a.APIURL, StackB: a.APIURL + StackBPrefix, Federation: a.FederationURL},
		Build:        registry.BuildInfo{Version: a.Version, GitSHA: a.Commit, Timestamp: a.BuiltAt},
		Organization: a.Organization, TrustDomain: a.TrustDomain, ClusterID: a.ClusterID, StoreEpoch: a.StoreEpoch,
	}
}

// peerInfo responds with this node's description of itself.
func (c *call) peerInfo() error {
	if _, err := c.read(); err != nil {
		return err
	}
	if c.peer != nil && c.s.o.Federation.RecordContact != nil {
		c.s.o.Federation.RecordContact(c.peer.peering.ID, commaList(c.r.Header.Values(directory.AddressesHeader))...)
	}
	if c.peer != nil && c.s.o.Federation.RecordActivity != nil && c.r.Header.Get(directory.IdleHeader) == "false" {
		c.s.o.Federation.RecordActivity(c.peer.peering.ID)
	}
	info := c.s.o.About.Info()
	tag, err := digest(info)
	if err != nil {
		return err
	}
	return c.replyTagged(tag, member{"peer", info})
}

// peerCapabilities responds with what this node can do. It lists only what the caller may use.
func (c *call) peerCapabilities() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	offer, err := c.capabilities(read)
	if err != nil {
		return err
	}
	if c.peer != nil {
		return c.replyTagged(offer.Digest, member{"capabilities", offer.ForPeer()})
	}
	return c.replyTagged(offer.Digest, member{"capabilities", offer})
}

// digest returns a hash of v's JSON encoding.
func digest(v any) (string, error) {
	raw, err := json.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("api: failed to encode capabilities: %w", err)
	}
	sum := sha256.Sum256(raw)
	return "sha256:" + hex.EncodeToString(sum[:]), nil
}

// replyTagged responds with m, whose ETag is tag, or with 304 if the client already has it (RFC 9110, section 13.1.2).
func (c *call) replyTagged(tag string, m member) error {
	h := c.w.Header()
	h.Set("ETag", `"`+tag+`"`)
	if c.peer != nil && c.s.o.Federation.Load != nil { // the load changes all the time, so the ETag doesn't cover it
		ready, free := c.s.o.Federation.Load()
		h.Set("X-AgentOS-Ready", strconv.FormatBool(ready))
		h.Set("X-AgentOS-Free-Slots", strconv.Itoa(free))
		c.s.nameInstance(h)
	}
	c.outHeaders()
	if c.notModified(`"` + tag + `"`) {
		return nil
	}
	return c.reply(http.StatusOK, m)
}

// commaList returns the elements of a header that is a comma-separated list (RFC 9110, section 5.6.1).
func commaList(lines []string) (list []string) {
	for _, line := range lines {
		for one := range strings.SplitSeq(line, ",") {
			if one = strings.TrimSpace(one); one != "" {
				list = append(list, one)
			}
		}
	}
	return list
}

// offerTenant adds what the caller's tenant may use.
func (c *call) offerTenant(read storage.Read, offer *registry.Capabilities) error {
	infos, err := c.tenantModels(read)
	if err != nil {
		return err
	}
	offer.Models = summarizeModels(infos)
	if !c.auth.Has(tenancy.AgentsRead) {
		return nil
	}

	agents, next, index, err := c.s.o.Catalog.ListAgents(c.ctx(), read, c.auth.TenantID, "", registry.MaxListed)
	if err != nil {
		return err
	}
	c.index = index

	offer.Agents = make([]registry.AgentOffered, len(agents))
	for i := range agents {
		offer.Agents[i] = registry.AgentOffered{ID: agents[i].ID, Version: agents[i].Version}
	}
	if next != "" {
		offer.AgentsOmittedFor = []string{c.auth.TenantID}
	}

	return c.listTools(read, c.auth.TenantID, offer)
}

// offerPeer adds what the caller's organisation may use: its grants, and what they let it run in their tenants.
func (c *call) offerPeer(read storage.Read, offer *registry.Capabilities) error {
	offer.Grants = c.peer.peering.Exports
	if offer.Grants == nil {
		offer.Grants = []registry.Grant{}
	}

	// A peer gives its whole poll 5 s. What a slow backend lists later is in the next one.
	listed, cancel := context.WithTimeout(c.ctx(), 2*time.Second)
	defer cancel()

	if err := c.reportOffers(listed, read, offer); err != nil {
		return err
	}

	var err error
	if offer.Cards, err = c.s.o.Introductions.Digests(c.ctx(), &c.peer.peering); err != nil {
		return err
	}

	tenants, err := c.grantedTenants(offer.Grants)
	if err != nil {
		return err
	}
	if err := c.discloseModels(listed, tenants, offer); err != nil {
		return err
	}
	if err := c.discloseAgents(read, tenants, offer); err != nil {
		return err
	}

	if c.s.o.Federation.Members != nil {
		offer.Members = slices.Compact(slices.Sorted(slices.Values(c.s.o.Federation.Members()))) // the same list at every node
	}
	if c.s.o.Federation.Nodes != nil {
		offer.Nodes = slices.Sorted(slices.Values(c.s.o.Federation.Nodes()))
	}
	if c.s.o.Federation.CAs != nil {
		if offer.CAs = c.s.o.Federation.CAs(); offer.CAs != nil {
			offer.CAs.CallerFingerprint = c.peer.peering.Fingerprints.Theirs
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

// capabilities returns what this node can do for the caller.
func (c *call) capabilities(read storage.Read) (*registry.Capabilities, error) {
	offer := c.s.o.About.capabilities()
	add := c.offerTenant
	if c.peer != nil {
		add = c.offerPeer
	}

	err := add(read, &offer)
	if err == nil {
		offer.Digest, err = digest(offer)
	}
	return &offer, err
}

// capabilities returns the part of this node's capabilities that is the same for every caller.
func (a *About) capabilities() registry.Capabilities {
	return registry.Capabilities{Supports: a.Capabilities(), Contract: Contract(), Limits: a.Limits()}
}

package api

import (
	"cmp"

	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
)

// maxStreams limits the event streams of a node that has enough file descriptors.
const maxStreams = 16_384

// Contract returns the range of wire contract versions that this node supports.
func Contract() negotiation.Range {
	return negotiation.Range{Min: negotiation.Version{Major: 1, Minor: 2}, Max: negotiation.Version{Major: 1, Minor: 2}}
}

// APIVersions returns the API versions that this node serves.
func APIVersions() []string { return []string{"v1"} }

// About is a node's description of itself.
type About struct {
	Version, Commit, BuiltAt      string
	StackID, Organization, Region string
	TrustDomain, ClusterID, Mode  string
	StoreEpoch                    string
	APIURL, FederationURL         string
	MaxConcurrentRuns             int
	MaxEventStreams               int // lowers the limit of 16,384; 0 doesn't
	Capabilities                  func() map[string]bool
	Backends                      []string
	Tiers                         []string
}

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

// capabilities returns the part of this node's capabilities that is the same for every caller.
func (a *About) capabilities() registry.Capabilities {
	return registry.Capabilities{Supports: a.Capabilities(), Contract: Contract(), Limits: a.Limits()}
}

func (a *About) maxStreams() int { return min(cmp.Or(a.MaxEventStreams, maxStreams), maxStreams) }

// maxFetches limits the waiting fetches of tool workers. Together with the streams, they leave a tenant
// connections for other requests.
func (a *About) maxFetches() int {
	if a.MaxEventStreams == 0 {
		return maxStreams
	}
	return min(max(a.MaxEventStreams/4, 1), maxStreams)
}

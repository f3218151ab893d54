package model

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
)

// What a canary's percentage is of.
const (
	CanaryByTenant = "tenant"
	CanaryByAgent  = "agent"
)

// Canary is a model that is tried first for a share of the chat calls of a tier. Embeddings have
// none, because the vectors of two models can't be compared.
type Canary struct {
	// Model is "backend/model".
	Model   string `json:"model"`
	Percent int    `json:"percent"`
	// By is CanaryByTenant or CanaryByAgent.
	By string `json:"by"`
}

// bucket returns a number from 1 to 100 that is the same for all calls of a tenant or of an agent, at
// every node. It doesn't depend on Percent, so whoever has the canary keeps it when that is raised.
func (c *Canary) bucket(caller Caller) int {
	parts := []string{c.Model, caller.Tenant.ID}
	switch {
	case c.By != CanaryByAgent:
	case caller.AgentID != "":
		parts = append(parts, "agent", caller.AgentID)
	default:
		parts = append(parts, "principal", caller.Auth.Principal.ID)
	}
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return int(binary.BigEndian.Uint64(sum[:])%100) + 1
}

// canary returns the canary of the tier that ref names, or nil.
func (l *listing) canary(ref string) *Canary {
	tier, ok := strings.CutPrefix(ref, tierPrefix)
	if !ok || l.from == nil {
		return nil
	}
	return l.from.Canaries[tier]
}

package id

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// LocalPeerings stands for all peerings between tenants of this cluster, and begins their ids.
const LocalPeerings = "prg_local"

const localHashBytes = 12

// OfLocalPeering returns the id of the peering by which one tenant sells to another of the same cluster.
func OfLocalPeering(sellerID, buyerID string) string {
	sum := sha256.Sum256([]byte(sellerID + "/" + buyerID))
	return LocalPeerings + "_" + hex.EncodeToString(sum[:localHashBytes])
}

// IsLocalPeering reports whether s has the form that OfLocalPeering returns. Pairing refuses such ids.
func IsLocalPeering(s string) bool {
	hash, ok := strings.CutPrefix(s, LocalPeerings+"_")
	return ok && len(hash) == 2*localHashBytes && strings.Trim(hash, "0123456789abcdef") == ""
}

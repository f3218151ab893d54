package replica

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// spell returns the spelling of address that the server id gets in raft's configuration.
//
// Raft refuses a configuration in which two servers have the same address. But members may exchange
// their addresses, or take that of a dead member. Such a server gets leading zeros in its port, which
// make the text unique, and which every release can dial.
func (s *Store) spell(id raft.ServerID, address string) raft.ServerAddress {
	servers := s.servers()
	spelling := PlainAddress(address)
	port := strings.LastIndexByte(spelling, ':') + 1

	holds := func(other raft.Server) bool { return other.ID != id && string(other.Address) == spelling }
	for slices.ContainsFunc(servers, holds) {
		spelling = spelling[:port] + "0" + spelling[port:]
	}
	return raft.ServerAddress(spelling)
}

// PlainAddress returns address without leading zeros in its port, as Store.Configuration reports it.
func PlainAddress(address string) string {
	port := strings.LastIndexByte(address, ':') + 1
	if port == 0 {
		return address
	}

	digits := address[port:]
	for len(digits) > 1 && digits[0] == '0' {
		digits = digits[1:]
	}
	return address[:port] + digits
}

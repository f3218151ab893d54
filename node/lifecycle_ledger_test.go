package node

import "github.com/nexixai/agentos/peer/ledger"

// Ledger gives the lifecycle test the lines of all tenants, including deleted ones.
func (s *Simulated) Ledger() *ledger.Service { return s.n.w.ledger }

package registry

import (
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// includePrivateMemory gives private memory to the existing buyers in this cluster whose peerings
// are still as their first offer has created them. Any other grant may have been narrowed. Nothing may
// block the upgrade, so a buyer that can't be read, or that the command has no room for, stays as it is.
func includePrivateMemory(tx storage.Tx) error {
	peerings, _ := searchRecords(tx, true, "local")
	peerings = slices.DeleteFunc(peerings, func(p Peering) bool { return !p.UpdatedAt.Equal(p.CreatedAt) })

	// The grants come first, because they are small, and the next put of an offer follows its grant.
	leader.Batch(tx, 2*len(peerings), func(i int) error {
		p := &peerings[i%len(peerings)]
		if i < len(peerings) {
			return grantMemory{p.Local.BuyerID: memoryIncluded}.save(tx, p.ID)
		}

		offers, err := ListOffers(tx, p.ID)
		for j := 0; j < len(offers) && err == nil; j++ {
			offers[j].setMemoryRight(memoryIncluded)
			err = offers[j].Save(tx)
		}
		return err
	})
	return nil
}

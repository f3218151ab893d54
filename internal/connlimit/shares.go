package connlimit

// shares counts the slots that each owner holds. Its user does the locking.
type shares struct {
	free int
	held map[string]int
}

func newShares(slots int) shares { return shares{free: slots, held: make(map[string]int)} }

// allows reports whether owner has less than three quarters of the slots that the others leave.
// Unlike a fixed maximum, this keeps slots free when several owners take all that they can.
func (s *shares) allows(owner string) bool { return s.held[owner] < 3*s.free }

func (s *shares) add(owner string, slots int) {
	s.free -= slots
	if s.held[owner] += slots; s.held[owner] == 0 {
		delete(s.held, owner)
	}
}

package trust

// ActiveIn is like Active, for a list that may be newer than the ring's own.
func (r *Keyring) ActiveIn(list KeyList) (SealKey, bool) {
	return r.find(list, list.Active().Generation)
}

package decoders_test

import "testing"

// peerRows returns the decoders of what peers and members send or answer.
func peerRows(*testing.T) []row {
	return nil
}

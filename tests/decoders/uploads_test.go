package decoders_test

import "testing"

// uploadRows returns the decoders of uploaded files.
func uploadRows(*testing.T) []row {
	return nil
}

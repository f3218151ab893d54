package decoders_test

import "testing"

// answerRows returns the decoders of what models, tools and other agents answer.
func answerRows(*testing.T) []row {
	return nil
}

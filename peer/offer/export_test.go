package offer

import "github.com/nexixai/agentos/peer/registry"

// KeepSharing applies a put that says nothing about o's consent to share memory.
func KeepSharing(o *registry.Offer, used []string) { share(o, used, kept) }

package model

import "slices"

// Buyer describes the peer or the customer for whom a run calls a model. A reversible ruleset
// restores only the buyer's own values in what the buyer receives.
type Buyer struct {
	// Texts are what the buyer has sent. A value is the buyer's own if one of them contains the value.
	Texts []string
	// Contacts are the values of the agent's instructions that its offer lets buyers read.
	Contacts []string
	// SharesValues says that the buyer also gets the seller's values, except secrets.
	SharesValues bool
	// SellerTools are the ids of the tools whose calls stay with the seller, and get all values.
	SellerTools []string
}

// withFileTexts returns b with the texts of the files that the user's messages have. described are
// the messages as describeFiles has returned them.
func (b *Buyer) withFileTexts(asked, described []Message) *Buyer {
	all := *b
	all.Texts = slices.Clip(all.Texts)
	for i := range asked {
		if asked[i].Role == "user" && hasFiles(asked[i]) {
			all.Texts = append(all.Texts, described[i].Content)
		}
	}
	return &all
}

package offer

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// contacts returns the sorted contact data in the instructions of agents, by agent. It is called
// before a command is proposed, because the detectors may differ between releases.
func (c *Commands) contacts(r storage.Reader, tenantID string, agentIDs []string, planned Planned) (map[string][]string, error) {
	if isOn, err := feature.OfferContacts.IsOn(r); !isOn {
		return nil, err
	}

	all := make(map[string][]string)
	for _, agentID := range agentIDs {
		if slices.Contains(planned.Agents, agentID) {
			if values, known := planned.Contacts[agentID]; known {
				all[agentID] = slices.Sorted(slices.Values(values))
			}
			continue
		}

		a, err := c.agents.Agent(r, tenantID, agentID)
		if fault.Is(err, fault.NotFound) { // the command creates the agent, or refuses the offer
			continue
		} else if err != nil {
			return nil, err
		}
		all[agentID] = slices.Sorted(slices.Values(policy.Contacts(a.Instructions)))
	}
	return all, nil
}

// listContacts names all values that the offers of a put let their buyer read.
func (w *grantWriter) listContacts() {
	for _, o := range w.offers {
		if w.puts(o.AgentID) && len(o.Contacts) > 0 {
			w.notice("The buyer can read this contact data from the instructions of %s: %s.",
				o.AgentID, strings.Join(o.Contacts, ", "))
		}
	}
}

// reviewContacts warns of the values that the offers of a plan would newly let their buyer read.
func (w *grantWriter) reviewContacts() {
	for _, o := range w.offers {
		var listed []string
		if stored := w.former.offerOf(o.AgentID); stored != nil {
			listed = stored.Contacts
		}

		added := slices.DeleteFunc(slices.Clone(o.Contacts), func(value string) bool { return slices.Contains(listed, value) })
		if len(added) > 0 {
			w.warn("This lets the buyer read new contact data from the instructions of %s: %s.",
				o.AgentID, strings.Join(added, ", "))
		} else if len(o.Contacts) < len(listed) {
			w.notice("The buyer can no longer read the contact data that the instructions of %s have lost.", o.AgentID)
		}
	}
}

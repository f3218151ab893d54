package state

import "github.com/nexixai/agentos/agent/run"

// Reencode decodes a stored state, and returns what the run waits for by its phase, and its encoding.
func Reencode(raw []byte) (run.WaitsFor, []byte, error) {
	st, err := decodeState(Keys{}, raw)
	if err != nil {
		return "", nil, err
	}
	reasons := map[WaitPhase]run.WaitsFor{AwaitingTurn: run.ForConversation, AwaitingSlot: run.ForQuota, AwaitingModel: run.ForModel, AwaitingCalls: run.ForCall}
	return reasons[st.Phase()], st.encode(), nil
}

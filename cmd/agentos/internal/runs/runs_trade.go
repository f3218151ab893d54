package runs

import (
	"context"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// A seller that withholds its journal sends these placeholders for names.
const (
	withheldName = "withheld"
	withheldTool = "tool.withheld"
)

func toolName(toolID string) string {
	if toolID == withheldTool {
		return "a seller's tool"
	}
	return toolID
}

// withheldDetail replaces the summary of an event if that would show placeholders.
func withheldDetail(kind string, p *payload, summary string) string {
	switch kind {
	case "run.forwarded":
		return "to a supplier"
	case "run.step.started":
		return p.StepKind
	case "tool.call.requested", "model.requested":
		return "(the seller withholds the details)"
	case "tool.call.completed":
		return strings.TrimPrefix(summary, withheldTool)
	case "model.completed":
		return strings.Replace(summary, " by "+withheldName+"/"+withheldName, "", 1)
	}
	return summary
}

// chargeRows shows what the receipts of a sold or bought run charge. A broker has both.
func chargeRows(ctx context.Context, a *cli.App, t *cli.Table, c *cli.Conn, r *client.Run) {
	row := func(role, partner string) {
		receipt, err := c.Concurrent(nil).GetReceipt(ctx, r.ID, client.ReceiptQuery{Role: role})
		if fault.Is(err, fault.Forbidden) { // a member reads no receipts
			return
		}
		if err != nil {
			t.Row("charge", "unknown: "+a.DescribeError(err))
			return
		}
		t.Row("charge", fmt.Sprintf("%s USD %s (%s)", cli.FormatDollars(receipt.Summary.CostUSD), partner, receipt.Summary.State))
	}
	if r.ReceiptID != "" && r.Placement.ForwardedFrom != "" {
		row("executor", "to "+r.Placement.ForwardedFrom)
	}
	if r.ReceiptID != "" && r.Placement.Phase != "" {
		row("origin", "by "+r.Placement.Organization)
	}
}

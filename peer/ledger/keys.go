package ledger

import (
	"fmt"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Key prefixes. All keys belong to the platform, and outlast the tenants that they name.
const (
	ledgerKeys    = "ledger/state/"       // Ledger
	holdKeys      = "ledger/holds/"       // why priced runs are refused
	entryKeys     = "ledger/lines/"       // entry
	openKeys      = "ledger/open/"        // the entries that wait for a page, by age
	lateKeys      = "ledger/late/"        // the entries that have stopped waiting, by age
	adjustedKeys  = "ledger/adjusted/"    // the page of a disputed line's adjustment
	headKeys      = "ledger/heads/"       // pageRecord
	bodyKeys      = "ledger/pages/"       // the compressed leaves of a page
	sumKeys       = "ledger/sums/"        // the rows of a month's statement
	statementKeys = "ledger/statements/"  // the number of a statement's page
	evidenceKeys  = "ledger/evidence/"    // the signed head that has stopped a ledger
	signerKeys    = "ledger/signers/"     // receipt.Signer
	authorityKeys = "ledger/authorities/" // a peer's CAs and their endorsements
)

func declareKinds(reg *storage.Registry) {
	tenancy.Platform.Declare(reg,
		ledgerKeys+"{peering}/{ledger}",
		holdKeys+"{peering}/{role}",
		entryKeys+"{tenant}/{run}/{ledger}",
		openKeys+"{ledger}/{ms}/{tenant}/{run}",
		lateKeys+"{ledger}/{ms}/{tenant}/{run}",
		adjustedKeys+"{ledger}/{number}/{position}",
		headKeys+"{ledger}/{number}",
		bodyKeys+"{ledger}/{number}",
		sumKeys+"{ledger}/{month}/{row}",
		statementKeys+"{ledger}/{month}",
		evidenceKeys+"{ledger}",
		signerKeys+"{hash}",
		authorityKeys+"{peering}",
	)
}

func ledgerKey(peeringID, ledgerID string) string { return ledgerKeys + peeringID + "/" + ledgerID }

func holdKey(peeringID string, role Role) string { return holdKeys + peeringID + "/" + string(role) }

func entryKey(tenantID, runID, ledgerID string) string {
	return entryKeys + tenantID + "/" + runID + "/" + ledgerID
}

func openIndex(ledgerID string) leader.Index { return leader.Index{Prefix: openKeys + ledgerID + "/"} }

func lateIndex(ledgerID string) leader.Index { return leader.Index{Prefix: lateKeys + ledgerID + "/"} }

func headKey(ledgerID string, number int64) string {
	return fmt.Sprintf("%s%s/%012d", headKeys, ledgerID, number)
}

func bodyKey(ledgerID string, number int64) string {
	return fmt.Sprintf("%s%s/%012d", bodyKeys, ledgerID, number)
}

func statementKey(ledgerID string, month receipt.Month) string {
	return statementKeys + ledgerID + "/" + string(month)
}

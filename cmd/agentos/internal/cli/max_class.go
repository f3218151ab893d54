package cli

import "errors"

// MaxClassUsage describes the flag --max-class of the commands that write routes.
const MaxClassUsage = "the highest `CLASS` of data that is sent: public, internal, confidential or restricted; " +
	"an existing limit stays when left out"

// ErrNoMaxClass reports that a node has ignored that flag.
var ErrNoMaxClass = errors.New("the route was saved, but --max-class was ignored because the node's AgentOS version " +
	"doesn't support it")

// ErrNoRequiredReceipts reports that a node has ignored --require-receipts.
var ErrNoRequiredReceipts = errors.New("the route was saved, but --require-receipts was ignored because the node's " +
	"AgentOS version doesn't support it")

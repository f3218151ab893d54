package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"sync"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/setup"
	"github.com/nexixai/agentos/peer/trust"
)

// FetchSetup fetches a new node's files from the member that has issued the token. ln listens at the
// node's cluster port, where the member calls back; FetchSetup closes it. Repeating it is safe, and
// revokes the join secret that it has returned before.
func (d Dial) FetchSetup(ctx context.Context, token setup.Token, ln net.Listener) (setup.Bundle, trust.JoinSecret, error) {
	defer ln.Close()

	var callbacks sync.WaitGroup
	defer callbacks.Wait()

	ctx, cancel := context.WithTimeout(ctx, 2*joinTimeout)
	defer cancel()

	conn, binding, err := d.dialUnverified(ctx, token.Member)
	if err != nil {
		return setup.Bundle{}, trust.JoinSecret{}, err
	}
	defer conn.Close()

	callbacks.Go(func() { answerCallbacks(ctx, ln, token.Key().Prove(trust.Host, binding)) })

	response, err := requestSetup(ctx, conn, binding, token, false)
	if err != nil {
		return setup.Bundle{}, trust.JoinSecret{}, err
	}

	bundle, err := token.Open(response.Files)
	if err != nil {
		return setup.Bundle{}, trust.JoinSecret{}, err
	}

	secret, err := trust.ParseJoinSecret(response.JoinSecret)
	return bundle, secret, err
}

// ConfirmSetup tells the member that the files are saved, which ends the token. Repeating it is safe.
func (d Dial) ConfirmSetup(ctx context.Context, token setup.Token) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()

	conn, binding, err := d.dialUnverified(ctx, token.Member)
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = requestSetup(ctx, conn, binding, token, true)
	return err
}

// requestSetup calls SetupPath, and returns only a response whose sender knows the token's key.
func requestSetup(ctx context.Context, conn *tls.Conn, binding []byte, token setup.Token, received bool) (*SetupResponse, error) {
	key := token.Key()
	request := SetupRequest{
		TokenID:  token.ID(),
		Proof:    key.Prove(trust.Receiver, binding, strconv.FormatBool(received)),
		Received: received,
	}

	response, err := post[SetupResponse](ctx, conn, token.Member, SetupPath, request)
	if err != nil {
		return nil, refusedAt(token.Member, err)
	}

	if !key.Proven(response.Proof, trust.Sender, binding, response.JoinSecret) {
		return nil, fault.New(fault.Forbidden, "%s is not the member that has issued the token.", nodeAt(conn, token.Member))
	}
	return response, nil
}

// NodeAt describes the node that answers at a cluster address, or returns "" if none does.
func (d Dial) NodeAt(ctx context.Context, addr string) string {
	conn, _, err := d.dialUnverified(ctx, addr)
	if err != nil {
		return ""
	}
	defer conn.Close()

	return nodeAt(conn, addr)
}

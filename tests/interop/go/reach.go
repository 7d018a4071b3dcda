// SPDX-License-Identifier: Apache-2.0

// Reachability probes with both versions of AutoNAT.
package main

import (
	"context"
	"errors"
	"runtime"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/autonat"
	"github.com/libp2p/go-libp2p/p2p/protocol/autonatv2"
	ma "github.com/multiformats/go-multiaddr"
)

// autonat starts an AutoNAT 2 client and server. A second call restarts them, which resets the two-minute limit per
// server.
func (n *node) autonat(params) (fields, error) {
	if n.nat != nil {
		n.nat.Close()
	}
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		return nil, err
	}
	dialer, err := newHost(key, n.stacks, false)
	if err != nil {
		return nil, err
	}
	if n.nat, err = autonatv2.New(dialer); err != nil {
		return nil, err
	}
	if err := n.nat.Start(n.host); err != nil {
		return nil, err
	}
	met, err := n.host.EventBus().Emitter(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return nil, err
	}
	defer met.Close()
	for _, id := range n.host.Network().Peers() { // the client learns of servers only from these events
		if err := met.Emit(event.EvtPeerIdentificationCompleted{Peer: id}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// reachable asks a server to dial one of our addresses.
func (n *node) reachable(p params) (fields, error) {
	var in struct{ Addr string }
	if err := p.into(&in); err != nil {
		return nil, err
	}
	a, err := ma.NewMultiaddr(in.Addr)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(context.Background(), patience)
	defer stop()
	asked := []autonatv2.Request{{Addr: a, SendDialData: true}}
	r, err := n.nat.GetReachability(ctx, asked)
	// The client discovers its servers in the background, without a notification.
	for errors.Is(err, autonatv2.ErrNoPeers) && ctx.Err() == nil {
		runtime.Gosched()
		r, err = n.nat.GetReachability(ctx, asked)
	}
	if err != nil {
		return nil, err
	}
	return fields{"state": r.Reachability.String(), "refused": r.AllAddrsRefused}, nil
}

// dialBack probes all our listen addresses with AutoNAT 1.
func (n *node) dialBack(p params) (fields, error) {
	var in struct{ Peer string }
	if err := p.into(&in); err != nil {
		return nil, err
	}
	id, err := peer.Decode(in.Peer)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(context.Background(), patience)
	defer stop()
	return nil, autonat.NewAutoNATClient(n.host, nil, nil).DialBack(ctx, id)
}

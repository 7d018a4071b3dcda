// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"time"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	ma "github.com/multiformats/go-multiaddr"
)

// finder reports the peers that mDNS discovers.
type finder struct{}

func (finder) HandlePeerFound(p peer.AddrInfo) {
	say(fields{"event": "found", "peer_id": p.ID.String(), "addrs": texts(p.Addrs)})
}

// segment listens on all interfaces, announces this peer by mDNS, and reports the peers that it finds.
func (n *node) segment(params) (fields, error) {
	if err := n.host.Network().Listen(ma.StringCast("/ip4/0.0.0.0/tcp/0")); err != nil {
		return nil, err
	}
	return nil, mdns.NewMdnsService(n.host, "", finder{}).Start() // ends with the process
}

// dht starts a DHT server or client for the prefix ("/ipfs" is the public one), and connects to the addresses in
// `dial`.
func (n *node) dht(p params) (fields, error) {
	var want struct {
		Prefix string   `json:"prefix"`
		Dial   []string `json:"dial"`
		Client bool     `json:"client"`
	}
	if err := p.into(&want); err != nil {
		return nil, err
	}
	mode := dht.ModeServer
	if want.Client {
		mode = dht.ModeClient
	}
	var err error
	n.book, err = dht.New(n.host, dht.Mode(mode), dht.ProtocolPrefix(protocol.ID(want.Prefix)))
	for _, addr := range want.Dial {
		_, dialErr := connect(context.Background(), n.host, addr)
		err = errors.Join(err, dialErr)
	}
	return nil, err
}

// find looks up the addresses of a peer in the DHT.
func (n *node) find(p params) (fields, error) {
	id, err := peerOf(p)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for n.book.RoutingTable().Size() == 0 && ctx.Err() == nil { // a peer is added only after it has confirmed that it is a server
		time.Sleep(10 * time.Millisecond)
	}
	found, err := n.book.FindPeer(ctx, id)
	return fields{"addrs": texts(found.Addrs)}, err
}

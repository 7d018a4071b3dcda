// SPDX-License-Identifier: Apache-2.0

// Circuit relays: making a reservation, acting as a relay, and recognizing a relayed connection.
package main

import (
	"context"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"
)

func isRelayed(c network.Conn) bool {
	return strings.Contains(c.RemoteMultiaddr().String(), "/p2p-circuit")
}

// reserve makes a reservation at the relay `addr`, and returns the relayed address.
func (n *node) reserve(p params) (fields, error) {
	var in struct{ Addr string }
	if err := p.into(&in); err != nil {
		return nil, err
	}
	a, err := ma.NewMultiaddr(in.Addr)
	if err != nil {
		return nil, err
	}
	info, err := peer.AddrInfoFromP2pAddr(a)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(context.Background(), patience)
	defer stop()
	r, err := client.Reserve(ctx, n.host, *info)
	if err != nil {
		return nil, err
	}
	return fields{"addr": in.Addr + "/p2p-circuit/p2p/" + n.host.ID().String(), "addrs": texts(r.Addrs),
		"seconds": time.Until(r.Expiration).Seconds(), "limit_s": r.LimitDuration.Seconds(), "limit_bytes": r.LimitData,
		"voucher": r.Voucher != nil}, nil
}

// relay starts an open relay, with the default limits of go-libp2p or without limits.
func (n *node) relay(p params) (fields, error) {
	in := struct{ Limits bool }{Limits: true}
	if err := p.into(&in); err != nil {
		return nil, err
	}
	var opts []relay.Option
	if !in.Limits {
		opts = append(opts, relay.WithInfiniteLimits())
	}
	_, err := relay.New(n.host, opts...)
	return nil, err
}

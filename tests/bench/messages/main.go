// SPDX-License-Identifier: Apache-2.0

// One client for all three systems, so that the comparison is fair. It measures the throughput and the latency from a
// sender to a reader, with each message stored before it is acknowledged.
//
//	messages SYSTEM SIZE COUNT WHERE [FROM TO]
//
// SYSTEM is p2pos, nats or mqtt. For p2pos, WHERE is the sender's and the reader's socket, separated by a comma, and
// then the reader's peer ID. For the others, it is an address. Prints one line of JSON.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"
)

// A way is a path from a sender to a reader through one system.
type way interface {
	// Sends `count` messages, as fast as they are acknowledged.
	send(body []byte, count int) error
	// Calls got for each message that arrives, and acknowledges it.
	read(got func()) error
}

const (
	single = 300  // messages sent one at a time to measure latency
	part   = 1000 // messages per batch; a batch is acknowledged before the next is sent
	ahead  = 5000 // the most messages that may wait for the reader
)

func run(w way, size, count int) (map[string]any, error) {
	arrived := make(chan struct{}, count+single)
	if err := w.read(func() { arrived <- struct{}{} }); err != nil {
		return nil, err
	}
	body := []byte(strings.Repeat("x", size))
	times := make([]float64, single)
	for i := range times {
		began := time.Now()
		if err := w.send(body, 1); err != nil {
			return nil, err
		}
		<-arrived
		times[i] = float64(time.Since(began).Microseconds()) / 1000
	}
	sort.Float64s(times)
	began := time.Now()
	failed := make(chan error, 1)
	room := make(chan struct{}, ahead/part)
	go func() {
		for sent := 0; sent < count; sent += part {
			room <- struct{}{}
			if err := w.send(body, min(part, count-sent)); err != nil {
				failed <- err
				return
			}
		}
	}()
	for i := 1; i <= count; i++ {
		select {
		case <-arrived:
		case err := <-failed:
			return nil, err
		case <-time.After(time.Minute):
			return nil, fmt.Errorf("only %d of %d arrived", i, count)
		}
		if i%part == 0 {
			<-room
		}
	}
	return map[string]any{"a_second": float64(count) / time.Since(began).Seconds(), "p50_ms": times[single/2],
		"p99_ms": times[single*99/100]}, nil
}

func main() {
	if len(os.Args) < 5 {
		fmt.Fprintln(os.Stderr, "usage: messages p2pos|nats|mqtt SIZE COUNT WHERE [TO]")
		os.Exit(64)
	}
	size, _ := strconv.Atoi(os.Args[2])
	count, _ := strconv.Atoi(os.Args[3])
	var w way
	var err error
	switch os.Args[1] {
	case "p2pos":
		sockets := strings.Split(os.Args[4], ",")
		w, err = openP2pos(sockets[0], sockets[1], os.Args[5])
	case "nats":
		w, err = openNATS(os.Args[4])
	case "mqtt":
		w, err = openMQTT(os.Args[4])
	}
	if err == nil {
		var result map[string]any
		if result, err = run(w, size, count); err == nil {
			_ = json.NewEncoder(os.Stdout).Encode(result)
			return
		}
	}
	fmt.Fprintln(os.Stderr, "messages:", err)
	os.Exit(1)
}

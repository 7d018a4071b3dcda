// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"sync"
)

const (
	senders = 16 // connections to the sending node, each with the maximum of 16 calls in flight
	calls   = 16
	readers = 2
)

type p2pos struct {
	from, to []net.Conn
	lines    []*bufio.Reader
	peer     string
}

func dial(path string, n int) ([]net.Conn, error) {
	conns := make([]net.Conn, n)
	for i := range conns {
		c, err := net.Dial("unix", path)
		if err != nil {
			return nil, err
		}
		conns[i] = c
	}
	return conns, nil
}

func openP2pos(from, to, peer string) (way, error) {
	p := &p2pos{peer: peer}
	var err error
	if p.from, err = dial(from, senders); err == nil {
		p.to, err = dial(to, readers)
	}
	for _, c := range p.from {
		p.lines = append(p.lines, bufio.NewReaderSize(c, 1<<16))
	}
	return p, err
}

// Makes calls on one connection, with `window` of them in flight. Responses that arrive together are followed by as
// many calls in one write.
func (p *p2pos) share(i int, line []byte, count, window int) error {
	lines := bytes.Repeat(line, window)
	next := min(count, window)
	for sent, got := 0, 0; got < count; {
		if next > 0 {
			if _, err := p.from[i].Write(lines[:next*len(line)]); err != nil {
				return err
			}
			sent += next
			next = 0
		}
		for more := true; more; more = p.lines[i].Buffered() > 0 {
			answer, err := p.lines[i].ReadSlice('\n')
			if err != nil {
				return err
			}
			if bytes.Contains(answer[:min(len(answer), 40)], []byte(`"error"`)) {
				return fmt.Errorf("refused: %s", answer)
			}
			got++
			next = min(next+1, count-sent)
		}
	}
	return nil
}

func (p *p2pos) send(body []byte, count int) error {
	line, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": "msg.send",
		"params": map[string]any{"to": []string{p.peer}, "topic": "bench", "body": string(body)}})
	if err != nil {
		return err
	}
	line = append(line, '\n')
	if count == 1 {
		return p.share(0, line, 1, 1)
	}
	var all sync.WaitGroup
	errs := make([]error, senders)
	for i := range p.from {
		all.Add(1)
		go func() {
			defer all.Done()
			errs[i] = p.share(i, line, count/senders+map[bool]int{true: 1}[i < count%senders], calls)
		}()
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// Extracts the message IDs from a response. Parsing all the JSON would cost the client as much CPU as the node uses.
func idsOf(answer []byte) []string {
	mark := []byte(`{"id":"`)
	var ids []string
	for at := bytes.Index(answer, mark); at >= 0; at = bytes.Index(answer, mark) {
		answer = answer[at+len(mark):]
		end := bytes.IndexByte(answer, '"')
		ids = append(ids, string(answer[:end]))
	}
	return ids
}

func (p *p2pos) read(got func()) error {
	for _, c := range p.to {
		go func() {
			lines := bufio.NewReaderSize(c, 1<<20)
			for {
				if _, err := c.Write([]byte(`{"jsonrpc":"2.0","id":1,"method":"msg.take","params":{"topic":"bench","limit":100,"wait_ms":50000}}` + "\n")); err != nil {
					return
				}
				line, err := lines.ReadBytes('\n')
				if err != nil {
					return
				}
				ids := idsOf(line)
				if len(ids) == 0 {
					continue
				}
				for range ids {
					got()
				}
				read, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": "msg.read", "params": map[string]any{"ids": ids}})
				if _, err := c.Write(append(read, '\n')); err != nil {
					return
				}
				if _, err := lines.ReadBytes('\n'); err != nil {
					return
				}
			}
		}()
	}
	return nil
}

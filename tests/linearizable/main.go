// SPDX-License-Identifier: Apache-2.0

// Command linearizable checks a history of reads and writes of one stored value with Porcupine.
// It reads one JSON operation per line from standard input, and exits with 0 only if the history is linearizable.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Write bool   `json:"write"`
	Value string `json:"value"` // written or read; empty if there is none
	Token int64  `json:"token"` // 0 for a reader that did not hold the lease throughout
	Call  int64  `json:"call"`
	End   int64  `json:"end"` // 0 for a write whose outcome is unknown
}

// A register that refuses writes under a token smaller than one that it has served.
type register struct {
	value string
	token int64
}

func step(state, input, _ interface{}) (bool, interface{}) {
	r, op := state.(register), input.(operation)
	if op.Write && op.Token < r.token {
		return op.End == 0, r
	}
	if op.Write {
		return true, register{op.Value, op.Token}
	}
	if op.Token > r.token {
		r.token = op.Token
	}
	return op.Value == r.value, r
}

func main() {
	var history []porcupine.Operation
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var op operation
		if err := input.Decode(&op); err != nil {
			fmt.Fprintln(os.Stderr, "linearizable:", err)
			os.Exit(2)
		}
		end := op.End
		if end == 0 {
			end = math.MaxInt64
		}
		history = append(history, porcupine.Operation{Input: op, Call: op.Call, Return: end})
	}
	model := porcupine.Model{Init: func() interface{} { return register{} }, Step: step}
	result := porcupine.CheckOperationsTimeout(model, history, 5*time.Minute)
	fmt.Printf("%d operations: %s\n", len(history), result)
	if result != porcupine.Ok {
		os.Exit(1)
	}
}

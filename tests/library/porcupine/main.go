// Checks the history of a key-value store with Porcupine. It reads a JSON array of operations from standard input,
// and prints Ok, Illegal, or Unknown if the time ran out.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Verb, Key, Value string
	Began, Ended     int64
}

func byKey(history []porcupine.Operation) (parts [][]porcupine.Operation) {
	keys := map[string][]porcupine.Operation{}
	for _, op := range history {
		key := op.Input.(operation).Key
		keys[key] = append(keys[key], op)
	}
	for _, part := range keys {
		parts = append(parts, part)
	}
	return parts
}

func step(state, input, _ any) (bool, any) {
	op := input.(operation)
	return op.Verb == "put" || op.Value == state, op.Value
}

func main() {
	var operations []operation
	if err := json.NewDecoder(os.Stdin).Decode(&operations); err != nil {
		log.Fatal(err)
	}
	var history []porcupine.Operation
	for _, op := range operations {
		history = append(history, porcupine.Operation{Input: op, Call: op.Began, Return: op.Ended})
	}
	model := porcupine.Model{Partition: byKey, Init: func() any { return "" }, Step: step}
	fmt.Println(porcupine.CheckOperationsTimeout(model, history, 5*time.Minute))
}

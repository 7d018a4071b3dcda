// SPDX-License-Identifier: Apache-2.0
// A messaging client that was written from docs/internals/messages.proto alone.
import protobuf from 'protobufjs'
import { peerIdFromString } from '@libp2p/peer-id'

const PROTOCOL = '/p2pos/message/1.0.0'
const WEEK_MS = 7 * 24 * 3600 * 1000

const root = await protobuf.load(new URL('../../../docs/internals/messages.proto', import.meta.url).pathname)
const Message = root.lookupType('p2pos.Message')
const Answer = root.lookupType('p2pos.Answer')

const bytesOf = (peerId) => peerIdFromString(peerId).toMultihash().bytes
const hex = (bytes) => Buffer.from(bytes).toString('hex')

// Returns a version 7 UUID: a timestamp followed by random bits.
function newId (ms) {
  const id = Buffer.from(crypto.getRandomValues(new Uint8Array(16)))
  id.writeUIntBE(ms, 0, 6)
  id[6] = 0x70 | (id[6] & 0x0f)
  id[8] = 0x80 | (id[8] & 0x3f)
  return id
}

// Yields each length-prefixed frame of a stream when it is complete.
async function * framesOf (stream, type) {
  let all = Buffer.alloc(0)
  for await (const chunk of stream) {
    all = Buffer.concat([all, chunk.subarray()])
    while (all.length > 0) {
      const reader = protobuf.Reader.create(all)
      let frame
      try {
        frame = type.decodeDelimited(reader)
      } catch (e) {
        if (e instanceof RangeError) break // the frame is incomplete
        throw e
      }
      all = all.subarray(reader.pos)
      yield frame
    }
  }
}

// Receives messages. Each is passed to `heard` and then acknowledged.
export async function serve (node, heard) {
  const self = bytesOf(node.peerId.toString())
  await node.handle(PROTOCOL, async (stream, connection) => {
    const from = connection.remotePeer.toString()
    try {
      for await (const m of framesOf(stream, Message)) {
        if (!Buffer.from(m.from).equals(bytesOf(from)) || !Buffer.from(m.to).equals(self)) throw new Error('not between us')
        heard({
          event: 'message',
          from,
          message_id: hex(m.id),
          topic: m.topic,
          body: Buffer.from(m.body).toString(),
          in_reply_to: hex(m.inReplyTo)
        })
        stream.send(Answer.encodeDelimited({ taken: [m.id] }).finish())
      }
      await stream.close()
    } catch (e) {
      stream.abort(e)
    }
  })
}

// Sends one message, and returns whether it was accepted or refused.
export async function send (node, peer, { from = node.peerId.toString(), body, topic, message_id: id, in_reply_to: replyTo }) {
  const now = Date.now()
  const message = {
    id: id == null ? newId(now) : Buffer.from(id, 'hex'),
    from: bytesOf(from),
    to: bytesOf(peer),
    topic,
    body: Buffer.from(body),
    createdAt: now,
    expiresAt: now + WEEK_MS,
    inReplyTo: replyTo == null ? undefined : Buffer.from(replyTo, 'hex')
  }
  const stream = await node.dialProtocol(peerIdFromString(peer), PROTOCOL)
  stream.send(Message.encodeDelimited(message).finish())
  for await (const answer of framesOf(stream, Answer)) {
    await stream.close()
    return {
      message_id: hex(message.id),
      taken: answer.taken.map(hex),
      refused: answer.refused.map((r) => ({ message_id: hex(r.id), why: r.why }))
    }
  }
  throw new Error('closed without an answer')
}

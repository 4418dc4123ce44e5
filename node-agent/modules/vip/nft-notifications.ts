/**
 * The kernel's notifications of nftables changes (linux/netfilter/nf_tables.h), as `nft monitor`
 * reads them.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import { close } from "../../platform/linux/file.ts";
import { onceHasData } from "../../platform/linux/readable.ts";
import { receive } from "../../platform/linux/socket.ts";
import { NETLINK_NETFILTER, subscribe } from "./netlink.ts";

const NFNLGRP_NFTABLES = 7;
const NFT_MSG_NEWSETELEM = 12;
const NFT_MSG_DELSETELEM = 14;
/** The last message of each transaction. */
const NFT_MSG_NEWGEN = 15;
/** struct nlmsghdr and struct nfgenmsg. */
const HEADER_BYTES = 20;
/** The first attribute of a table, chain, rule or set is the table's name. */
const TABLE_NAME_AT = HEADER_BYTES + 4;
const DATAGRAMS_MAX = 4_096;

const datagram = Buffer.alloc(65_536);

export type TableChanges = {
  /** Transactions that changed more than the elements of sets. */
  readonly transactions: number;
  /** The kernel dropped notifications, so there may have been more. */
  readonly hasOverflowed: boolean;
};

/** Reports changes to the tables of one name, or to all without one. Without CAP_NET_ADMIN it reports none. */
export class NftNotifications {
  readonly #fd = subscribe(NETLINK_NETFILTER, NFNLGRP_NFTABLES);
  readonly #name: string;
  #isTransactionCounted = false;
  #cancel: (() => void) | null = null;

  constructor(tableName?: string) {
    this.#name = tableName === undefined ? "" : `${tableName}\0`;
  }

  get isSubscribed(): boolean {
    return this.#fd >= 0;
  }

  /** The changes since the last call. Never blocks. */
  take(): TableChanges {
    let transactions = 0;
    let hasOverflowed = false;
    for (let read = 0; read < DATAGRAMS_MAX; read += 1) {
      const length = receive(this.#fd, datagram, datagram.length, 0);
      if (length === -ERRNO.ENOBUFS) hasOverflowed = true;
      else if (length <= 0) break;
      else transactions += this.#count(length);
    }
    if (hasOverflowed) this.#isTransactionCounted = false;
    return { transactions, hasOverflowed };
  }

  /** Calls back once, when `take` has something to read. False if that cannot be awaited. */
  once(then: () => void): boolean {
    this.#cancel?.();
    this.#cancel = this.#fd < 0 ? null : onceHasData(this.#fd, then);
    return this.#cancel !== null;
  }

  close(): void {
    this.#cancel?.();
    if (this.#fd >= 0) close(this.#fd);
  }

  #count(length: number): number {
    let transactions = 0;
    for (let at = 0; at + HEADER_BYTES <= length;) {
      const type = datagram.readUInt8(at + 4);
      if (type === NFT_MSG_NEWGEN) {
        this.#isTransactionCounted = false;
      } else if (!this.#isTransactionCounted && this.#changesTable(type, at + TABLE_NAME_AT)) {
        this.#isTransactionCounted = true;
        transactions += 1;
      }
      at += Math.max(HEADER_BYTES, Math.ceil(datagram.readUInt32LE(at) / 4) * 4);
    }
    return transactions;
  }

  #changesTable(type: number, nameAt: number): boolean {
    if (type === NFT_MSG_NEWSETELEM || type === NFT_MSG_DELSETELEM) return false;
    return datagram.toString("latin1", nameAt, nameAt + this.#name.length) === this.#name;
  }
}

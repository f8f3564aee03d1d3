import type crypto from 'node:crypto';
import type http from 'node:http';
import type http2 from 'node:http2';
import type https from 'node:https';
import type net from 'node:net';
import type stream from 'node:stream';
import type tls from 'node:tls';
import type zlib from 'node:zlib';

/**
 * Getters that load built-in Node modules on first use. Importing them eagerly would cost startup time and megabytes of
 * memory.
 */
export const builtins = {
  get crypto(): typeof crypto {
    return process.getBuiltinModule('node:crypto');
  },
  get http(): typeof http {
    return process.getBuiltinModule('node:http');
  },
  get http2(): typeof http2 {
    return process.getBuiltinModule('node:http2');
  },
  get https(): typeof https {
    return process.getBuiltinModule('node:https');
  },
  get net(): typeof net {
    return process.getBuiltinModule('node:net');
  },
  get stream(): typeof stream {
    return process.getBuiltinModule('node:stream');
  },
  get tls(): typeof tls {
    return process.getBuiltinModule('node:tls');
  },
  get zlib(): typeof zlib {
    return process.getBuiltinModule('node:zlib');
  },
};

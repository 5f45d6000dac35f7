import type { LuaSyntaxError } from '../runtime/error.ts';
import type { ByteString } from '../runtime/value.ts';
import type { Lexer, Token } from './lexer.ts';

// LUAI_MAXCCALLS: how deep blocks and expressions may nest.
const SYNTAX_LEVELS_MAX = 200;

/** The parser's view of the source: the current token, one token of lookahead, and errors. */
export class TokenStream {
  readonly lexer: Lexer;
  token: Token;
  /** Line of the previous token, which is the line reported for the construct just parsed. */
  lastLine = 1;
  private ahead: Token | null = null;
  private levels = 0;

  constructor(lexer: Lexer) {
    this.lexer = lexer;
    this.token = this.lexer.next();
  }

  get line(): number {
    return this.lexer.line;
  }

  advance(): void {
    this.lastLine = this.lexer.line;
    if (this.ahead !== null) {
      this.token = this.ahead;
      this.ahead = null;
    } else this.token = this.lexer.next();
  }

  lookahead(): Token {
    if (this.ahead === null) this.ahead = this.lexer.next();
    return this.ahead;
  }

  accept(type: string): boolean {
    if (this.token.type !== type) return false;
    this.advance();
    return true;
  }

  check(type: string): void {
    if (this.token.type !== type) throw this.error(`'${type}' expected`);
  }

  expect(type: string): void {
    this.check(type);
    this.advance();
  }

  /** Expects the token that closes `opener` of line `line`. */
  expectMatch(type: string, opener: string, line: number): void {
    if (this.accept(type)) return;
    if (line === this.line) throw this.error(`'${type}' expected`);
    throw this.error(`'${type}' expected (to close '${opener}' at line ${line})`);
  }

  expectName(): ByteString {
    this.check('<name>');
    const name = this.token.text;
    this.advance();
    return name;
  }

  error(message: string): LuaSyntaxError {
    return this.lexer.error(message, this.token.raw);
  }

  enterLevel(): void {
    if (++this.levels > SYNTAX_LEVELS_MAX) throw this.tooDeep();
  }

  leaveLevel(): void {
    this.levels--;
  }

  tooDeep(): LuaSyntaxError {
    return this.lexer.error('chunk has too many syntax levels');
  }
}

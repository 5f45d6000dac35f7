/** Adds `count` tenants through the admin port. Returns the secret of the last, named `bench`. */
export async function addTenants(adminPort: number, count: number): Promise<string> {
  const add = async (name: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${adminPort}/api/tenants`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ action: 'add', name }),
    });
    if (!response.ok) throw new Error(`adding tenant ${name}: ${await response.text()}`);
    return ((await response.json()) as { secret: string }).secret;
  };
  for (let number = 1; number < count; number++) await add(`team${number}`);
  return add('bench');
}
